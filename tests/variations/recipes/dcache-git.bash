# Cache a build by the files of its repository.
page=man/dcache-builds.7 quote='\-\-git . \-\-output dist'
keeps=last
tool='dcache run 30d --git "$site/sources" --git ":!*.md" --output "$site/dist" --'
job='mkdir -p dist
work "$1" | sh -c '\''read -r page && echo "$page" >dist/page'\'
prepare() { git init -q sources && echo 1 >sources/file; }
effect() { cat dist/page; }
