# The recipes for cached builds in the manual, with npm and a bucket.

load ../lib/dcache
load ../../lib/s3

setup() {
	needs git npm mandoc
	dcache_setup
	dcache_isolate_git
	export npm_config_cache=$PWD/npm-cache npm_config_offline=true npm_config_audit=false
	export npm_config_fund=false npm_config_update_notifier=false
	export RECORDS=$PWD
	unset STATE_DIRECTORY
	top=$BATS_TEST_DIRNAME/../../..
	mkdir -p minio/my-ci origin
	start_minio
	cd origin || exit
	echo '{"name": "site", "scripts": {"build": "sh build"}}' >package.json
	cat >build <<-'END'
	echo >>"$RECORDS/builds"
	mkdir dist
	echo "$(cat page) ${NODE_ENV-}" >dist/page
	END
	cat >deploy <<-'END'
	#!/bin/sh
	dlock who --store s3://my-ci/locks production | grep -q deploy &&
	    cp dist/page "$RECORDS/deployed"
	END
	chmod +x deploy
	echo v1 >page
	printf '%s\n' dist node_modules .env >.gitignore
	npm install --package-lock-only
	git init -q && git add -A && git commit -qm v1
	cd ..
}
teardown() { dcache_teardown; }

# block_of_man_page FILE [NUMBER]: prints a literal block of a man page, by default the first.
block_of_man_page() {
	awk -v n="${2:-1}" '/^\.Ed/ && seen == n { exit } seen == n; /^\.Bd/ { seen++ }' \
	    "$top/man/$1" |
	    sed -e 's/\\-/-/g' -e "s/\\\\(aq/'/g" -e 's/\\e/\\/g'
}

# block_after HEADING FILE: prints the first fenced block after a heading of a Markdown page.
block_after() {
	awk -v heading="## $1" '$0 == heading { found = 1 }
	    found && /^```/ { if (open++) exit; next } open' "$top/$2"
}

# run_job RECIPE BUILDS PAGE: runs the recipe in a new checkout, as a CI job would.  Checks the
# number of builds so far, and the product.
run_job() {
	rm -rf deployed
	checkout=$(mktemp -d "$PWD/job.XXXXXX")
	git clone -q origin "$checkout"
	[ ! -e .env ] || cp .env "$checkout"
	(cd "$checkout" && CI=true HOME=$checkout.home bash -ec "$1") >log 2>&1
	run ! grep -P '^dcache: (?!using a cached result)' log
	[ "$(wc -l <builds)" -eq "$2" ]
	[ "$(<"$checkout/dist/page")" = "$3" ]
	[[ $1 != *./deploy* || $(<deployed) == "$3" ]]
}

check_recipe() {
	run_job "$1" 1 'v1 '
	run_job "$1" 1 'v1 '
	NODE_ENV=staging run_job "$1" 2 'v1 staging'
	echo v2 >origin/page
	git -C origin commit -qam v2
	run_job "$1" 3 'v2 '
	# Another version of Node.js needs a new build.
	mkdir other-node
	printf '#!/bin/sh\n[ "$1" != --version ] || exec echo v99\nexec "%s" "$@"\n' \
	    "$(type -P node)" >other-node/node
	chmod +x other-node/node
	PATH=$PWD/other-node:$PATH run_job "$1" 4 'v2 '
}

@test "the recipe of dcache-builds(7) builds again only if a part of its key changes" {
	local recipe
	recipe=$(block_of_man_page dcache-builds.7)
	check_recipe "$recipe"
	echo API=staging >.env
	run_job "$recipe" 5 'v2 '
}

@test "the second recipe of dcache-builds(7) builds again for a new tag, commit or path" {
	local change
	git init -q stamped && cd stamped
	echo dist >.gitignore
	echo 'git describe --tags --always; pwd' >stamp
	echo 'all: ; @echo >>../stamps; sh stamp >dist' >Makefile
	git add -A && git commit -qm first
	for change in : : 'git tag v1' 'git commit -q --allow-empty -m second' \
	    'git clone -q . ../moved && cd ../moved'; do
		eval "$change"
		bash -ec "$(block_of_man_page dcache-builds.7 2)"
		sh stamp | diff dist -
	done
	[ "$(wc -l <../stamps)" -eq 4 ]
}

@test "the recipe of shoal-s3(7) shares a build, and deploys it under the lock" {
	check_recipe "$(block_of_man_page shoal-s3.7)"
}

@test "the recipe of docs/ci.md shares a build, and deploys it under the lock" {
	check_recipe "$(block_after 'With only a bucket' docs/ci.md)"
}

@test "the recipe of the README shares a build, and deploys it under the lock" {
	check_recipe "$(block_after 'In CI, a bucket is enough' README.md)"
}
