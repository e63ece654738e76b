# Tests that a cache hit for the README's build command gives the same files as a fresh build, after
# random changes in two checkouts.

load ../lib/dcache

setup() {
	local line
	needs git npm make cc patch
	dcache_setup
	dcache_isolate_git
	export npm_config_cache=$PWD/npm-cache npm_config_offline=true npm_config_audit=false
	export npm_config_fund=false npm_config_update_notifier=false
	line=$(grep '^dcache .* --output ' "$BATS_TEST_DIRNAME/../../../README.md")
	[[ $line =~ \ run\ (.*--output\ ([^ ]+).*)\ --\ (.*) ]]
	options=${BASH_REMATCH[1]} product=${BASH_REMATCH[2]} build=${BASH_REMATCH[3]}
	RANDOM=${SEED:-1}
	echo "SEED=${SEED:-1}"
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
	esac
}

describe_product() {
	find "$product" -printf '%p %y %m %l\n' | sort
	find "$product" -type f -exec sha256sum {} + | sort
}

# Runs the README's dcache command.  After a cache hit, it also builds a copy of the sources without
# the cache, and compares the outputs.
build_and_compare() {
	((RANDOM % 2)) || git clean -qfdX
	bash -c "dcache run --status-fd 7 $options -- $build" 7>../status >../log
	has_event ../status hit || return 0
	rm -rf ../fresh && cp -a . ../fresh
	(cd ../fresh && git clean -qfdX && bash -c "$build" >../log &&
	    describe_product >../expected)
	describe_product | diff ../expected -
}

# check_random_changes STEPS: makes that many changes in two checkouts, and checks the cached build
# after each change.
check_random_changes() {
	local kinds=(setting0 setting1 edit add rename delete chmod commit revert revert)
	local checkouts=(one 'two b') step
	for step in a b c; do echo "$step" >"$pages/$step"; done
	git init -q
	apply_change commit
	git tag start
	git clone -q . '../two b'
	build_and_compare
	# Each kind of change is made once, and the remaining changes are chosen at random.
	for ((step = 0; step < $1; step++)); do
		apply_change "${kinds[step < ${#kinds[@]} ? step : RANDOM % ${#kinds[@]}]}"
		build_and_compare
		cd "../${checkouts[RANDOM % 2]}" || return
	done
	# A cache that never hits would pass all comparisons.
	apply_change add
	build_and_compare
	apply_change commit
	git clone -q . ../three && cd ../three || return
	build_and_compare
	has_event ../status hit
}

@test "a hit equals a fresh build of an npm workspace with a patch" {
	create_npm_project
	check_random_changes "$(rounds 16)"
}

@test "a hit equals a fresh build of a make project" {
	create_make_project
	check_random_changes "$(rounds 60)"
}
