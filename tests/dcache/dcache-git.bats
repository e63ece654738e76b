# dcache run --git, as dcache-builds(7) documents it.
# shellcheck disable=SC2030,SC2031 # Each test may change its own copy of the command.

load lib/dcache

setup() {
	needs git
	dcache_setup
	dcache_isolate_git
	export RAN=$PWD/ran
	mkdir -p one/src
	cd one || exit
	printf '%s\n' dist node_modules .env >.gitignore
	echo a >src/a
	echo b >src/b
	git init -q && commit
}
teardown() { dcache_teardown; }

commit() { git add -A && git commit -qm change; }
built() { [ "$(wc -l <"$RAN")" -eq "$1" ]; }

# The command also runs $EXTRA, which is not part of the key.
# shellcheck disable=SC2016 # The command's shell expands the variables.
command=(sh -ec 'echo >>"$RAN"; rm -rf dist; mkdir dist; ls >dist/list; eval "${EXTRA-}"')
build() { dcache run 1h --ignore-env EXTRA --output dist "${@:---git=.}" -- "${command[@]}"; }
why() { dcache why --ignore-env EXTRA --git . --output dist "$@" -- "${command[@]}"; }

# expect EVENT [OPTION...]: runs the build, and asserts that it prints nothing and that its first
# status event is EVENT, such as "run" or "hit".
expect() {
	run -0 build --status-fd 7 "${2:---git=.}" "${@:3}" 7>"$RAN.status"
	[ "$output" = '' ]
	[ "$(jq -rs '.[0].event' "$RAN.status")" = "$1" ]
}
is_settled() { [ $((EPOCHSECONDS - $(stat -c %Z "$1"))) -gt 2 ]; }

# bats test_tags=quick
@test "clones and worktrees share a result, whatever their path, umask and commit" {
	expect run
	(umask 077 && git clone -q . '../deep/other clone')
	git worktree add -q ../tree
	cd '../deep/other clone'
	git commit -q --allow-empty -m empty
	expect hit --git="$PWD"
	cmp dist/list ../../one/dist/list
	cd ../../tree
	expect hit --git=src --git=.
}

@test "each uncommitted change causes a cache miss, and committing that change does not" {
	local change
	expect run
	for change in 'echo A >src/a' 'mv src/b src/c' 'chmod +x src/a' 'rm src/c' ': >src/empty' \
	    'ln -s a src/link' 'ln -sfn empty src/link' ": >'-a \"ü"$'\n\xff'"*'" \
	    'rm -r src; : >src' ': >.env; git add -f .env' 'echo tracked >.env'; do
		eval "$change"
		expect run
		commit
		expect hit
	done
}

@test "--git: the command and its directory in the repository are part of the cache key" {
	expect run
	(cd src && expect run --git=..)
	command+=(argument)
	expect run
}

@test "--git: files above the path affect the key only if an option adds them" {
	echo 1 >'lock[1]'
	cd src
	expect run
	expect run --git=. --git='../lock[1]'
	echo 2 >../lock1
	expect hit --git=. --git='../lock[1]'
	echo 2 >'../lock[1]'
	expect hit
	expect run --git=. --git='../lock[1]'
}

@test "--git: the cache key omits the outputs, the store and the log, even if not in .gitignore" {
	: >.gitignore
	export DCACHE_STORE=$PWD/.cache
	cd src
	EXTRA='echo progress' build --git=.. >log 2>&1
	git add dist
	build --git=.. >log 2>&1
	built 1
	[ "$(tail -n 1 log)" = progress ]
}

@test "--git: file changes that git status does not show still change the cache key" {
	expect run
	git update-index --assume-unchanged src/a
	echo A >src/a
	expect run
	git config core.fileMode false
	chmod +x src/b
	expect run
	git config core.autocrlf true
	rm .gitignore && git checkout -q .gitignore
	[ -z "$(git status --porcelain)" ]
	expect run
}

@test "--git: unchanged source files are not read again to compute the cache key" {
	needs strace
	[ -z "${SHOAL_SAN-}" ] || skip "by design: sanitizers do not work under strace"
	expect run
	wait_for 20 is_settled src/b
	expect hit
	strace -o ../trace -e trace=openat dcache run 1h --output dist --git . -- "${command[@]}"
	run -1 grep src/a ../trace
	touch -r src/a ../time && echo A >src/a && touch -r ../time src/a
	expect run
}

@test "--git: threads compute the same key as one processor, and their errors are reported" {
	local i cpu
	[ "$(nproc)" -gt 1 ] || skip "by design: one processor gets no further thread"
	for i in {1..1000}; do seq "$i" >"src/$i"; done
	ln -s 500 src/500-link
	git clone -q . src/500-nested
	git add src/500
	cpu=$(awk '$1 == "Cpus_allowed_list:" { print $2 + 0 }' /proc/self/status)
	taskset -c "$cpu" dcache run 1h --ignore-env EXTRA --output dist --git . -- "${command[@]}"
	touch src/*
	expect hit
	echo edit >>src/999
	expect run
	rm src/500 && mkfifo src/500
	run -0 build
	[[ $output == *"without the cache: --git: 'src/500' is not a regular file"* ]]
	built 3
}

@test "--git: an edit in a submodule or nested repository causes a miss, also in a git hook" {
	git clone -q . ../library
	git -c protocol.file.allow=always submodule -q add "$PWD/../library" vendor
	commit
	git clone -q . vendor/nested
	export GIT_DIR=$PWD/.git GIT_INDEX_FILE=$PWD/.git/index
	expect run
	: >vendor/node_modules
	expect hit
	for file in vendor/.env vendor/src/a vendor/new vendor/nested/src/a; do
		echo edit >>"$file"
		expect run
	done
	expect run --git=vendor/src
	rm vendor/.git
	expect run
	echo edit >>vendor/src/a
	expect run
	mkdir vendor/.git
	run -0 build
	[[ $output == *"runs without the cache: "*vendor* ]]
}

@test "the command runs uncached with a warning if git fails or lists no file" {
	local path
	: >node_modules
	for path in node_modules missing '' .. dist; do
		run -0 build --git . --git "$path"
		[[ $output == "dcache: 'sh' runs without the cache: --git: "* ]]
	done
	built 5
	run -0 env PATH=/nowhere "$(type -P dcache)" run 1h --git . --stdin -- /bin/cat <<<input
	[[ $output == *"runs without the cache: --git: "*git*input ]]
	echo damaged >.git/index
	EXTRA='exit 3' run -3 build
	[[ $output == *'git has failed with exit status 128: '* ]]
	run -66 why
	[ -z "$(dcache ls --results --json)" ]
}

@test "why names the files that differ from the last run, and forget removes the result" {
	expect run
	git clone -q . ../two && cd ../two
	echo A >src/a
	mv src/b src/c
	run -1 why --keep-times
	[ "$(awk '/^git file / { printf "%s %s,", $3, $4 }' <<<"$output")" = \
	    'src/a changed,src/b removed,src/c added,' ]
	run -1 why --json
	jq -e '.files[2] == {name: "src/c", change: "added"}' <<<"$output"
	cd ../one
	dcache forget --git . --output dist -- "${command[@]}"
	expect run
}

@test "a result is not stored if a source changes during the run" {
	local change
	for change in 'echo A >src/a' 'rm src/a' ': >src/new'; do
		EXTRA=$change run -0 build
		[[ $output == *"not cached: 'src/"*"' is part of the key"* ]]
		git checkout -q . && git clean -qf
	done
	EXTRA='echo A >src/a; git checkout -q .' run -0 build
	[[ $output == *"not cached: 'src/a' was written"* ]]
	expect run
}

@test "a build that rewrites a source file with the same contents is still cached" {
	export EXTRA='echo a >src/a; date +%N'
	for _ in 1 2 3; do build; done
	built 2
	for _ in 1 2 3; do CI=true build; done
	built 4
}

@test "a cached result is not restored over a user's uncommitted files" {
	command=(sh -c 'mkdir -p dist; echo generated >>dist/page')
	echo .env >.gitignore
	expect run
	commit
	expect hit
	echo mine >dist/notes
	expect run
	[ "$(<dist/notes)" = mine ]
	echo mine >dist/page
	expect run
	[ "$(xargs <dist/page)" = 'mine generated' ]
}

@test "a hit does not replace an output that is a tracked symbolic link" {
	command=(sh -c 'mkdir -p dist; echo generated >dist/page')
	expect run
	rm -r dist
	mkdir ../public
	ln -s ../public dist
	git add -f dist
	run -0 build
	[[ $output == *"not cached: the --output 'dist' is a link"* ]]
	[ -L dist ]
	[ "$(<../public/page)" = generated ]
}

@test "a wildcard in --optional-output causes a warning" {
	run -0 build --git . --optional-output 'packages/*/dist'
	[[ $output == *'not cached: '*'patterns are not expanded' ]]
}

@test "a tracked .gitkeep in an output directory does not prevent a hit, and is kept" {
	command=(cp src/a dist)
	mkdir dist && : >dist/.gitkeep
	git add -f dist
	expect run
	expect hit
	[ -e dist/.gitkeep ]
	git commit -qm keep
	git clone -q . ../two && cd ../two
	expect hit
	[[ -e dist/.gitkeep && -e dist/a ]]
}

@test "damaged notes about files and the last run do not change the cache key" {
	local file files
	RANDOM=${SEED:-1}
	expect run
	mapfile -t files < <(grep -l src/a "$DCACHE_STORE"/*)
	[ ${#files[@]} -eq 2 ]
	for _ in $(seq "$(rounds 30)"); do
		file=${files[RANDOM % 2]}
		truncate -s $((RANDOM % ($(stat -c %s "$file") + 1))) "$file"
		((RANDOM % 2)) || printf '%*s\0%s' $((RANDOM % 99)) "$RANDOM" "$RANDOM" >>"$file"
		why --json | jq -e .files
		expect hit
	done
}

@test "--git: a build that runs outside the repository is cached" {
	mkdir ../outside
	cd ../outside
	expect run --git=../one
	expect hit --git=../one
}

@test "--git: an expired success replaces a failure only with --stale or --stale-on" {
	check() { dcache run 0 --git . "$@" -- sh ../check; }
	echo 'echo tested; test ! -e ../broken' >../check
	check --stale 1h
	: >../broken
	run -1 check
	[ "$output" = tested ]
	run -1 check --stale-on 2
	run -0 check --stale-on 1
	run -0 check --stale 1h
	[[ $output == *'using a stale result'* ]]
}

@test "--git: tests that hang under a deadline fail, although an expired success exists" {
	local check=(dcache run 0 --git . -- sh ../check)
	echo 'echo started; test ! -e ../hang || exec tail -f /dev/null' >../check
	"${check[@]}"
	: >../hang
	run -124 deadline 2s -- "${check[@]}"
	[[ $output == started* && $output != *stale* ]]
}

@test "--git: --early still prints an expired result at once" {
	dcache run 0 --git . -- sh -c 'cd .. && sh count'
	run -0 --separate-stderr dcache run 0 --git . --early -- \
	    sh -c 'cd .. && sh count' </dev/null
	[ "$output" = 1 ]
	wait_for 20 built 2
}

@test "--git: a hit that repeats the output of a build says so" {
	EXTRA='echo 12 passed' run -0 build
	[ "$output" = '12 passed' ]
	run -0 build
	[[ $output == "dcache: using a cached result, "*$' old\n12 passed' ]]
	[ "$(build 2>&1 >/dev/null)" = '' ]
	for _ in miss hit; do run -0 dcache run 1h --file src -- echo plain; done
	[ "$output" = plain ]
}

@test "--git: the number of a CI run counts only if a source mentions its variable" {
	mkdir -p .github/workflows
	echo GITHUB_RUN_NUMBER | tee README.md .gitlab-ci.yml >.github/workflows/notify.sh
	GITHUB_RUN_NUMBER=1 expect run
	GITHUB_RUN_NUMBER=2 expect hit
	echo 'version = process.env.GITHUB_RUN_NUMBER' >src/config.js
	GITHUB_RUN_NUMBER=3 expect run
	GITHUB_RUN_NUMBER=4 expect run
	GITHUB_RUN_NUMBER=5 expect run --git=src
	GITHUB_RUN_NUMBER=6 expect run --git=src
	GITHUB_RUN_NUMBER=7 expect run --git=. --ignore-env GITHUB_RUN_NUMBER
	GITHUB_RUN_NUMBER=8 expect hit --git=. --ignore-env GITHUB_RUN_NUMBER
	GITHUB_RUN_NUMBER=9 expect hit --git=':!src/config.js'
}

@test "--git: a result is not stored after a stash during the run" {
	echo bad >src/a
	EXTRA='git stash -q; git stash pop -q' run -0 build
	[[ $output == *"not cached: 'src/a' was written"* ]]
}

@test "--git: the warning about another user's checkout has git's advice" {
	GIT_TEST_ASSUME_DIFFERENT_OWNER=1 run -0 build
	[[ ${#lines[@]} -eq 1 && $output == *"git config --global --add safe.directory $PWD" ]]
}

@test "--git: a result is not stored after a visit to another branch, but it is after a commit" {
	git checkout -qb feature
	: >src/feature
	commit
	git checkout -q main
	EXTRA='git checkout -q feature; ls src >dist/list; git checkout -q main' run -0 build
	[[ $output == *'not cached: '* ]]
	EXTRA='git commit -q --allow-empty -m "checkout: reset"' expect run
	expect hit
}

@test "--git: the warning about a pattern names the form of an exclusion" {
	local path
	for path in 'src/*' '!docs' ':/'; do
		run -0 build --git "$path"
		[[ $output == *"runs without the cache: "*"such as ':!*.md'" ]]
	done
}
