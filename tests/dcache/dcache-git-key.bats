# Submodules, links and exclusions in the key of dcache run --git, and the list of that key.

load lib/dcache

setup() {
	needs git
	dcache_setup
	dcache_isolate_git
	git config --global protocol.file.allow always
	new_repository one
	mkdir app docs
	echo a | tee app/a app/b docs/a README.md >conf
	printf '%s\n' dist secret >.gitignore
	commit
}
teardown() { dcache_teardown; }

new_repository() { git init -q "$BATS_TEST_TMPDIR/$1" && cd "$BATS_TEST_TMPDIR/$1" || return; }
commit() { git add -A && git commit -qm change; }
id_of() { dcache why --json "$@" -- true | jq -r .id; }
list_files() {
	dcache why --list-files --json --key k "$@" |
	    jq -r 'select(.value | test("^[0-9a-f]+$")).name'
}
files_of() { list_files "$@" | paste -sd ,; }

# Adds the submodule lib at a commit whose file v has the text v1.  The tag v2 has the text v2.
add_submodule() {
	new_repository library
	mkdir src
	for v in v1 v2; do
		echo "$v" >src/v
		commit
		git tag "$v"
	done
	cd ../one || return
	git submodule -q add "$BATS_TEST_TMPDIR/library" lib
	git -C lib checkout -q v1
	commit
}

# Records another commit without checking it out, as `git pull` does.
pin() { git update-index --cacheinfo "160000,$(git -C lib rev-parse "$1"),lib"; }

@test "a build that updates its submodule is not restored from the old commit" {
	local path
	add_submodule
	ln -s ../lib/src/v app/version
	for path in . lib lib/src lib/src/v app; do
		build() {
			dcache run 1h --git "$path" --output dist -- \
			    sh -c 'git submodule -q update && cp lib/src/v dist'
		}
		pin v1
		for _ in update store; do build; done
		pin v2
		build
		[ "$(<dist)" = v2 ]
	done
}

@test "the commit of a submodule is in the key even if the submodule is not checked out" {
	local before
	add_submodule
	git clone -q . ../two
	before=$(cd ../two && id_of --git .)
	pin v2
	git commit -qm v2
	cd ../two && git pull -q
	[ "$(id_of --git .)" != "$before" ]
	[ "$(files_of --git . --git ':!*.md' --git ':!app' --git ':!docs' --git ':!.*')" = \
	    "conf,lib,lib (commit $(git -C ../library rev-parse v2))" ]
}

@test "a submodule shares its results with a separate clone" {
	add_submodule
	git -C ../library checkout -q v1
	[ "$(cd lib && id_of --git .)" = "$(cd ../library && id_of --git .)" ]
}

@test "the key has the files behind a link that leaves the listed paths" {
	mkdir -p shared/deep 'other [1]'
	echo 1 | tee shared/deep/file shared/secret >'other [1]/*'
	ln -s ../conf app/conf
	ln -s "$PWD/shared" app/shared
	ln -s '../other [1]' shared/other
	ln -s ../shared 'other [1]/loop'
	cd app
	[ "$(files_of --git .)" = "../conf,../other [1]/*,../other [1]/loop,../shared/deep/file,$(
	    )../shared/other,../shared/secret,a,b,conf,shared" ]
	[ "$(dcache run 1h --git . -- cat conf)" = a ]
	echo changed >../conf
	[ "$(dcache run 1h --git . -- cat conf)" = changed ]
}

@test "a link to an output or a missing file counts by its text, and an ignored target counts" {
	local before
	ln -s ../dist/page app/page
	ln -s ../secret app/secret
	ln -s self app/self
	before=$(id_of --git app --output dist)
	mkdir dist && echo 1 >dist/page
	[ "$(id_of --git app --output dist)" = "$before" ]
	echo 1 >secret
	[ "$(id_of --git app --output dist)" != "$before" ]
}

@test "the targets of many links are listed with few calls of git" {
	mkdir shared ../bin
	(cd shared && seq 250 | xargs touch)
	ln -sr shared/* app
	# shellcheck disable=SC2016 # The script expands its own arguments.
	printf '#!/bin/sh\necho >>../calls\nexec "%s" "$@"\n' "$(type -P git)" >../bin/git
	chmod +x ../bin/git
	PATH=$BATS_TEST_TMPDIR/bin:$PATH
	[ "$(files_of --git app | grep -o shared/ | wc -l)" -eq 250 ]
	[ "$(wc -l <../calls)" -le 9 ]
}

@test "the files behind a link out of the repository are in the key" {
	local file before
	mkdir -p ../outside/{deep,node_modules}
	echo 1 | tee ../single ../further ../outside/deep/file >../outside/node_modules/file
	ln -s ../single link
	ln -s ../outside directory
	ln -s ../../further ../outside/deep/link
	ln -s .. ../outside/deep/loop
	ln -s ../one ../outside/back
	ln -s /dev/null masked
	for file in single outside/deep/file outside/new further; do
		before=$(id_of --git .)
		echo 2 >"../$file"
		[ "$(id_of --git .)" != "$before" ]
	done
	before=$(id_of --git .)
	echo 2 >../outside/node_modules/file
	[ "$(id_of --git .)" = "$before" ]
}

@test "a link to too many files turns the cache off, and the warning has its exclusion" {
	mkdir ../many
	(cd ../many && seq 100001 | xargs touch)
	ln -s ../many data
	run -0 dcache run 1h --git . -- true
	[[ $output == *"runs without the cache: "*"more than 100000 files"*"--git ':!./data'" ]]
	run -0 dcache run 1h --git . --git ':!./data' -- true
	[ "$output" = '' ]
}

@test "--git accepts each form of git's exclusions" {
	local form
	for form in ':!docs' ':^docs/' ':!./docs' ':(exclude)docs' ':!/docs' ':/!docs' ':!do*' \
	    ':(glob,exclude)**/docs/**' ':(exclude,icase)DOCS' ":(exclude)$PWD/docs"; do
		[ "$(files_of --git . --git "$form")" = .gitignore,README.md,app/a,app/b,conf ]
		[ "$(files_of --git "$form")" = .gitignore,README.md,app/a,app/b,conf ]
	done
	[ "$(GIT_LITERAL_PATHSPECS=1 files_of --git app --git ':!*/b')" = app/a ]
	cd app
	[ "$(files_of --git .. --git ':!a' --git ':!../docs' --git ':!/*.md')" = \
	    ../.gitignore,../conf,b ]
}

@test "an exclusion omits no file of another directory" {
	mkdir doc && : >doc/a
	[ "$(files_of --git app --git ':!doc/a')" = app/a,app/b ]
}

@test "an excluded file causes no miss, unless a link leads to it" {
	build() { dcache run 1h --git . --git ':!docs' -- sh -c 'cd .. && sh count'; }
	build
	echo changed | tee docs/a >docs/new
	[ "$(build)" = 1 ]
	ln -s ../docs/a app/help
	[ "$(build)" = 2 ]
	echo again >docs/a
	[ "$(build)" = 3 ]
}

@test "a path that is excluded as a whole, or an invalid exclusion, turns the cache off" {
	local arguments
	for arguments in '--git=docs/a --git=:!docs' '--git=:!' '--git=:(exclude,nosuch)docs'; do
		# shellcheck disable=SC2086 # The words are separate arguments.
		run -0 dcache run 1h --git app $arguments -- true
		[[ $output == *'runs without the cache: --git: '* ]]
	done
}

@test "an argument that begins with :! is an exclusion even if a file has that name" {
	echo 1 >':!docs'
	[ "$(files_of --git app --git ':!docs')" = app/a,app/b ]
	[ "$(files_of --git docs --git './:!docs')" = ':!docs,docs/a' ]
}

@test "--git lists the same files as git for random paths and exclusions" {
	local names=(app docs app/a docs/a doc conf '*.md' '*/a' app/deep 'a*' deep) path excluded
	RANDOM=${SEED:-1}
	mkdir -p app/deep doc
	touch app/deep/{a,x.md,secret} docs/dist doc/a 'app/100644 1 0'$'\t'a
	for _ in $(seq "$(rounds 40)"); do
		path=${names[RANDOM % 2]}
		excluded=${names[RANDOM % ${#names[@]}]}
		((RANDOM % 4)) || git add app
		echo "--git $path --git :!$excluded"
		diff <(list_files --git "$path" --git ":!$excluded") \
		    <(comm -23 <(git_files "$path") <(git_files "$excluded"))
	done
}
git_files() { git ls-files -z -co -- "$1" | tr '\0' '\n' | sort; }

@test "diff of two lists names the file and the variable that differ, without their values" {
	list() { dcache why --list-files --git . -- make; }
	export PASSWORD=hunter2
	list >../first
	git clone -q . ../two && cd ../two
	export DCACHE_STORE=$PWD/../other-cache
	list | cmp - ../first
	echo changed >app/a
	echo hunter2 >secret
	: >$'new\n\e[2J'
	run -1 diff ../first <(PASSWORD=hunter3 list)
	[ "$(grep '^>' <<<"$output" | cut -d : -f 1 | paste -sd ,)" = \
	    '> git files,> variable PASSWORD,> app/a,> new\u000a\u001b[2J,> secret' ]
	grep -x '> variable PASSWORD: (set), ..' <<<"$output"
	grep -x '> secret: ..' <<<"$output"
}
