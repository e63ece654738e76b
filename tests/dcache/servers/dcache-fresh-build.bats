# Tests that a cache hit for the README's build command gives the same status and files as a fresh
# build, after random changes in two checkouts.  KINDS selects the kinds of changes.

load ../lib/dcache

setup() {
	local line
	needs git npm make cc patch
	dcache_setup
	dcache_isolate_git
	git config --global protocol.file.allow always
	export npm_config_cache=$PWD/npm-cache npm_config_offline=true npm_config_audit=false
	export npm_config_fund=false npm_config_update_notifier=false
	line=$(grep '^dcache .* --output ' "$BATS_TEST_DIRNAME/../../../README.md")
	[[ $line =~ \ run\ 30d\ (.*--output\ ([^ ]+).*)\ --\ (.*) ]]
	options=${BASH_REMATCH[1]} product=${BASH_REMATCH[2]} build=${BASH_REMATCH[3]}
	kinds=(setting0 setting1 edit add rename delete chmod commit revert revert)
	RANDOM=${SEED:-1}
	echo "SEED=${SEED:-1}"
	export TARGET=0
	mkdir one && cd one || exit
}
teardown() { dcache_teardown; }

# Creates an npm workspace whose root patches version 2 of a library, while its app depends on
# version 1.
create_npm_project() {
	local version
	mkdir -p package patches app/pages
	for version in 1 2; do
		echo "{\"name\": \"library\", \"version\": \"$version.0.0\"}" >package/package.json
		echo "module.exports = $version" >package/index.js
		tar czf "library$version.tgz" package
	done
	rm -r package
	cat >package.json <<-'END'
	{"name": "root", "workspaces": ["app"], "dependencies": {"library": "file:library2.tgz"},
	 "scripts": {"postinstall": "patch node_modules/library/index.js patches/library.patch",
	             "build": "rm -rf dist && cp -R app/pages dist && node build.js >dist/values"}}
	END
	echo '{"name": "app", "dependencies": {"library": "file:../library1.tgz"}}' \
	    >app/package.json
	printf '%s\n' '@@ -1 +1 @@' '-module.exports = 2' '+module.exports = "value0"' \
	    >patches/library.patch
	echo 'module.exports = [require("library"), "value0"]' >app/index.js
	echo 'console.log(require("library"), require("app"))' >build.js
	printf '%s\n' dist node_modules >.gitignore
	npm install --package-lock-only --ignore-scripts
	pages=app/pages settings=(patches/library.patch app/index.js)
}

create_make_project() {
	mkdir pages
	echo '#define TEXT "value0"' >text.h
	echo 'int main(void) { return __builtin_puts(TEXT FLAG) < 0; }' >main.c
	cat >Makefile <<-'END'
	all: main.o ; rm -rf dist && cp -R pages dist && cc -o dist/app main.o
	main.o: main.c text.h Makefile ; cc -c -include text.h -DFLAG='"value0"' main.c
	END
	printf '%s\n' dist '*.o' >.gitignore
	build='make' pages=pages settings=(text.h Makefile)
}

# Creates a project in the directory app, whose build updates a submodule and reads files behind
# links.  The build fails if $DOWN is set, and runs $BEFORE and $AFTER around reading its sources.
create_linked_project() {
	local version
	git init -q ../library
	for version in 0 1 2; do
		echo "$version" >../library/version
		(cd ../library && git add -A && git commit -qm "$version" && git tag "v$version")
	done
	mkdir -p app/pages shared/assets
	echo value0 | tee shared/conf0 shared/conf1 >shared/assets/style
	ln -s conf0 shared/current
	ln -s ../shared/current app/conf
	ln -s ../shared/assets app/assets
	cat >app/build <<-'END'
	git submodule -q update --init
	[ -z "${DOWN-}" ] || exit 3
	eval "${BEFORE-}"
	text=$(grep '' app/lib/version app/conf app/assets/* app/pages/*)
	eval "${AFTER-}"
	rm -rf dist && mkdir dist && echo "$text" | tee dist/text
	END
	echo dist >.gitignore
	git init -q
	git submodule -q add "${PWD%/*}/library" app/lib
	build='sh -e app/build' options=${options/--git ./--git app}
	options+=' --ignore-env DOWN,BEFORE,AFTER'
	pages=app/pages settings=(shared/conf0 shared/assets/style)
	kinds+=(pin relink stash expire)
}

# Creates a project whose build reads a variable and an ignored file, keeps other files in its
# output, and is a program outside the checkout.
create_site_project() {
	mkdir pages ../bin
	cat >../bin/generate <<-'END'
	#!/bin/sh -e
	mkdir -p dist
	grep '' pages/* settings .env* >dist/text || :
	echo "value0 $TARGET" >dist/stamp
	END
	chmod +x ../bin/generate
	PATH=${PWD%/*}/bin:$PATH
	echo value0 >settings
	printf '%s\n' dist '.env*' >.gitignore
	build=generate pages=pages settings=(settings ../bin/generate) keeps_ignored=1
	kinds=(variable setting1 ignored foreign foreign setting0 edit add commit revert clean)
}

# apply_change KIND: makes a change of this kind in the checkout, with random files and values.
apply_change() {
	local files=("$pages"/*)
	local file=${files[RANDOM % ${#files[@]}]} new=$pages/$RANDOM
	echo "in ${PWD##*/}: $1 ($file)"
	case $1 in
	setting?) sed -i "s/value[0-9]*/value1$RANDOM/" "${settings[${1#setting}]}" ;;
	edit) echo "$RANDOM" >"$file" ;;
	add) echo new >"$new" ;;
	rename) mv "$file" "$new" ;;
	delete) [ ${#files[@]} -eq 1 ] || rm "$file" ;;
	chmod) chmod +x "$file" ;;
	commit) git add -A && git commit -q --allow-empty -m change ;;
	revert) git reset -q --hard start && git clean -qfd ;;
	variable) TARGET=$(((TARGET + 1) % 3)) ;;
	ignored) echo $((RANDOM % 9)) >>".env.$((RANDOM % 2))" ;;
	foreign) mkdir -p dist && echo $((RANDOM % 3)) >>"dist/photo$((RANDOM % 2))" ;;
	clean) git clean -qfdX ;;
	pin)
		# As after `git pull`, the submodule is not checked out at its new commit.
		new=$(git -C ../library rev-parse "v$((($(<app/lib/version) + 1) % 3))")
		git update-index --cacheinfo "160000,$new,app/lib"
		;;
	relink) ln -sfn "conf$((RANDOM % 2))" shared/current ;;
	stash)
		apply_change commit
		apply_change edit
		BEFORE='git stash -q' AFTER='git stash pop -q' run_cached_build 30d
		;;
	expire)
		build_and_compare
		DOWN=1 build_and_compare 0
		;;
	esac
}

# describe_product LOG: prints the files that the build has made, or its log if it has no output.
describe_product() {
	if [ -z "$product" ]; then
		cat "$1"
	else
		find "$product" -printf '%p %y %m %l\n' | sort
		find "$product" -type f -exec sha256sum {} + | sort
	fi
}

run_cached_build() { bash -c "dcache run --status-fd 7 $1 $options -- $build" 7>../status >../log; }

# build_and_compare [TTL]: runs the README's dcache command.  If its result came from the cache, it
# also builds a copy of the checkout without the cache, and compares the results.
build_and_compare() {
	[ -n "${keeps_ignored-}" ] || ((RANDOM % 2)) || git clean -qfdX
	rm -rf ../fresh && cp -a . ../fresh
	run_cached_build "${1:-30d}" || [ -n "${DOWN-}" ]
	grep -q '"outcome":"cache"' ../status || return 0
	(cd ../fresh && bash -c "$build" >../fresh.log)
	diff <(cd ../fresh && describe_product ../fresh.log) <(describe_product ../log)
}

# check_random_changes STEPS: makes that many changes in two checkouts, and checks the cached build
# after each change.
check_random_changes() {
	local checkouts=(one 'two b') step
	for step in a b c; do echo "$step" >"$pages/$step"; done
	[ -z "${KINDS-}" ] || read -ra kinds <<<"$KINDS"
	git init -q
	apply_change commit
	git tag start
	git clone -q --recurse-submodules . '../two b'
	build_and_compare
	# Each kind of change is made once, and the remaining changes are chosen at random.
	for ((step = 0; step < $1; step++)); do
		apply_change "${kinds[step < ${#kinds[@]} ? step : RANDOM % ${#kinds[@]}]}"
		build_and_compare
		cd "../${checkouts[RANDOM % 2]}" || return
	done
	# A cache that never hits would pass all comparisons.
	apply_change add
	apply_change clean
	build_and_compare
	apply_change commit
	git clone -q --recurse-submodules . ../three && cd ../three || return
	build_and_compare
	has_event ../status hit
}

@test "a hit equals a fresh build of an npm workspace with a patch" {
	create_npm_project
	check_random_changes "$(rounds 16)"
}

@test "a hit equals a fresh build with variables, ignored files, an edited program and kept files" {
	create_site_project
	check_random_changes "$((11 + $(rounds 100)))"
}

@test "a hit equals a fresh build of a make project" {
	create_make_project
	check_random_changes "$(rounds 60)"
}

@test "a hit equals a fresh build of a project with a submodule and links" {
	create_linked_project
	check_random_changes "$((14 + $(rounds 60)))"
}

@test "a hit equals a fresh run of a command without outputs" {
	create_linked_project
	options=${options/--output $product/} product=''
	check_random_changes "$((14 + $(rounds 60)))"
}
