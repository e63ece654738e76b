# Cache the files that a build produces.
page=docs/dcache/README.md quote='--git . --output dist --'
keeps=last
tool='dcache run 30d --file job --output "$site/dist" --'
job='mkdir -p dist
work "$1" | sh -c '\''read -r page && echo "$page" >dist/page'\'
effect() { cat dist/page; }
