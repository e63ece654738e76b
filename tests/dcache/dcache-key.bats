# The parts of the key that no option names: variables, the program, and the files of arguments.
# shellcheck disable=SC2030,SC2031 # Each test may change its own PATH.

load lib/dcache

setup() { dcache_setup; }
teardown() { dcache_teardown; }

write_program() { printf '#!/bin/sh\n%s\n' "$2" >"$1" && chmod +x "$1"; }
is_settled() { [ $((EPOCHSECONDS - $(stat -c %Z "$1"))) -gt 2 ]; }

# bats test_tags=quick
@test "each value of a variable gets its own result" {
	local name value
	for name in PGDATABASE CI_ENVIRONMENT_NAME CI_COMMIT_BRANCH GITHUB_REF DLOCK_STORE \
	    SSH_HOST AWS_ACCESS_KEY_ID SAGA_PARAM_order; do
		for value in staging production ''; do
			[ "$(env "$name=$value" dcache run 1h -- printenv $name)" = "$value" ]
		done
	done
}

@test "the variables that the manual lists stay out of the key, unless --env names them" {
	local pattern patterns
	mapfile -t patterns < <(sed -n '/^.Sh VARIABLES/,/^.El/p' \
	    "$BATS_TEST_DIRNAME/../../man/dcache-builds.7" |
	    grep '^[A-Z_*]* [A-Z_]' | tr ' ' '\n')
	[ ${#patterns[@]} -gt 80 ]
	dcache why --list-files -- true >expected
	for pattern in "${patterns[@]}"; do
		env "${pattern//\*/X}=99999999999999" dcache why --list-files -- true |
		    diff expected -
	done
	HOSTNAME=a dcache run 1h --env HOSTNAME -- sh count
	HOSTNAME=b dcache run 1h --env HOSTNAME -- sh count
	runs 2
}

@test "--ignore-env leaves out names and patterns, but not those of --env" {
	cached() { env "$@" dcache run 1h --ignore-env 'BUILD_*,ID' --ignore-env NONCE \
	    --env BUILD_TYPE -- sh count; }
	[ "$(cached BUILD_NUMBER=1) $(cached BUILD_NUMBER=2 ID=3 NONCE=4)" = '1 1' ]
	[ "$(cached BUILD_TYPE=debug) $(cached IDS=1)" = '2 3' ]
}

@test "a result is shared between the calls of each wrapper" {
	local wrapper
	export DLOCK_STORE=$PWD/locks SAGARUN_STORE=$PWD/sagas VIGIL_STORE=$PWD/jobs
	for wrapper in 'dlock a' 'dlock --fair a' 'backoff --for 1h --' 'deadline 1h --' \
	    'breaker -N b --' 'bulkhead -N h -j 1 --' 'ratelimit -N r 99/1s --' 'span run s --' \
	    'tally time t_seconds --' 'jlog run --' 'vigil run job 1h --' 'sagarun run s --' \
	    'sagarun run s -- sagarun step a --' 'dcache run 0 --'; do
		: >ran
		for _ in miss hit; do $wrapper dcache run 1h -- sh count "$wrapper"; done
		$wrapper dcache why -- sh count "$wrapper"
		runs 1
	done
}

# bats test_tags=quick
@test "an edited or replaced program runs again" {
	local version
	mkdir first second
	write_program second/report 'echo v1'
	export PATH=$PWD/first:$PWD/second:$PATH
	[ "$(dcache run 1h -- report) $(dcache run 1h -- second/report)" = 'v1 v1' ]
	write_program second/report 'echo v2'
	[ "$(dcache run 1h -- report) $(dcache run 1h -- second/report)" = 'v2 v2' ]
	for version in v3 v4; do
		write_program first/report "echo $version"
		[ "$(dcache run 1h -- report)" = $version ]
		[ "$(dcache run 1h -- deadline 1h -- report)" = $version ]
		[ "$(dcache run 1h -- sh -c ': && report | cat')" = $version ]
	done
	rm second/report
	run -127 dcache run 1h -- second/report
}

@test "a file that an argument names is part of the key" {
	local version
	ln -s 'my file' link
	mkdir sub
	for version in 1 2; do
		echo "s/^/$version/" | tee 'my file' >script
		[ "$(dcache run 1h -- cat 'my file')" = "s/^/$version/" ]
		[ "$(dcache run 1h -- cat link)" = "s/^/$version/" ]
		[ "$(dcache run 1h --stdin -- sed '--file=my file' <<<'')" = $version ]
		[ "$(dcache run 1h --stdin -- sed -fscript <<<'')" = $version ]
		[ "$(dcache run 1h -- sh -c 'echo|sed -f "script"')" = $version ]
		[ "$(dcache run 1h -- sh -c 'cat <script')" = "s/^/$version/" ]
		[ "$(dcache run 1h -- sh -c 'cat "my file"')" = "s/^/$version/" ]
		cp script sub/inner
		[ "$(dcache run 1h -- sh -c 'cd sub && cat inner')" = "s/^/$version/" ]
		[ "$(dcache run 1h -- env -C sub cat inner)" = "s/^/$version/" ]
		[ "$(HOME=$PWD/sub dcache run 1h -- sh -c 'cat ~/inner')" = "s/^/$version/" ]
		[ "$(dcache run 1h --key k -- cat script)" = 's/^/1/' ]
	done
	echo changed >script
	run -1 dcache why -- sh -c 'cat <script'
	[[ $output == *'named file '*'script (argument) '*changed ]]
}

@test "directories, kernel files and appended logs do not prevent hits" {
	mkdir directory
	for _ in 1 2 3; do
		touch directory/$RANDOM
		dcache run 1h -- sh -c 'echo >> ran; ls directory; cat /proc/uptime /dev/null'
	done
	runs 1
}

@test "a file that the command itself writes through an argument does not prevent hits" {
	cached() { dcache run "$1" -- sh -c 'sh count | tee report'; }
	[ "$(cached 1h) $(cached 1h)" = '1 1' ]
	[ "$(cached 0) $(cached 1h) $(cached 1h)" = '2 3 3' ]
	[ "$(cached 0) $(cached 1h)" = '4 4' ]
}

@test "a command runs again if a file that it has written through an argument is gone" {
	seq 3 >in
	for _ in 1 2; do
		dcache run 1h -- sort -o out in
		dcache run 1h -- sh -c 'sort in >redirected'
		cmp out redirected
		rm out redirected
	done
}

# shellcheck disable=SC2016 # The command's shell expands the variables.
@test "a variable that is left out counts if an argument expands it" {
	local value
	for value in aaa bbb; do
		[ "$(GITHUB_SHA=$value dcache run 1h -- sh -c 'echo $GITHUB_SHA')" = $value ]
		[ "$(USER=$value dcache run 1h -- sh -c 'echo ${USER}')" = $value ]
		[ "$(USER=$value dcache run 1h -- sh -c 'sh count $USERS')" = 1 ]
	done
}

@test "a result whose files have the commit of the CI run serves only that commit" {
	local commit
	echo 'sh count; printenv CI_COMMIT_SHA | cut -c 1-8 >version' >library
	echo 'sh library' >stamp
	for commit in 1111111111 2222222222 1111111111; do
		rm -f version plain
		CI_COMMIT_SHA=$commit dcache run 1h --output version -- sh stamp
		[ "$(<version)" = "${commit:0:8}" ]
		CI_COMMIT_SHA=$commit dcache run 1h --output plain -- sh -c 'sh count >plain'
	done
	runs 3
}

@test "a result is not cached if the command has read from its terminal" {
	local name
	needs_terminal
	echo 'read -r name; echo "$name" >&2' >ask
	for name in first second; do
		script -qec 'dcache run 1h -- sh ask 2>err; dcache run 1h -- sh count' /dev/null \
		    <<<$name
		grep -qx $name err
	done
	runs 1
}

@test "a result whose file names have the commit of the CI run serves only that commit" {
	local commit
	echo 'mkdir dist; touch dist/app-$(printenv GITHUB_SHA)' >library
	echo 'sh library' >stamp
	for commit in 1111111111 2222222222; do
		rm -rf dist
		GITHUB_SHA=$commit dcache run 1h --output dist -- sh stamp
		[ -e dist/app-$commit ]
	done
}

@test "the number of a CI run counts if a script mentions it, also between two reads" {
	local number
	{ printf '#%65519s\n' '' && echo 'printenv CI_PIPELINE_IID'; } >stamp
	for number in 1 2; do
		[ "$(CI_PIPELINE_IID=$number dcache run 1h -- sh stamp)" = $number ]
	done
}

@test "after a miss, why names its cause" {
	TARGET=a dcache run 1h -- sh count
	TARGET=b dcache run 1h -- sh count
	TARGET=b run -0 dcache why -- sh count
	[[ $output == *'last run '*'missed for '*'variable TARGET' ]]
}

@test "why and forget accept the TTL of run" {
	dcache run 1h -- true
	dcache why 1h -- true
	dcache forget 1h -- true
}

@test "a script that is edited while it runs is not cached for its new text" {
	echo 'echo old; sh ./edit' >script
	echo "echo 'echo new' >script.new; mv script.new script" >edit
	[ "$(dcache run 1h -- sh script)" = old ]
	[ "$(dcache run 1h -- sh script)" = new ]
}

@test "a large program is read once, and a huge file is never read" {
	needs strace
	[ -z "${SHOAL_SAN-}" ] || skip "by design: sanitizers do not work under strace"
	cp "$(type -P bash)" shell
	truncate -s 1T huge
	wait_for 20 is_settled huge
	dcache run 1h -- ./shell count first huge
	strace -o trace -e trace=openat dcache why -- ./shell count other huge || :
	run -1 grep -E '"(./shell|huge)"' trace
	touch huge
	[ "$(dcache run 1h -- ./shell count first huge)" = 2 ]
}

@test "a user who cannot read a file does not get the result of a user who can" {
	local -a as=(unshare --map-user=1000 --map-group=1000)
	"${as[@]}" true || skip "by design: there are no user namespaces here"
	echo secret >file
	chmod 0 file
	[ "$(unshare -r dcache run 1h -- cat file)" = secret ]
	run -1 "${as[@]}" dcache run 1h -- cat file
}

@test "forget removes the results of callers with other variables" {
	env -i PATH="$PATH" DCACHE_STORE="$DCACHE_STORE" dcache run 1h -- sh count
	TARGET=b dcache run 1h -- sh count
	dcache forget -- sh count
	[ -z "$(dcache ls --results)" ]
}

@test "a result for /dev/null is not used for piped input" {
	[ "$(dcache run 1h -- sort </dev/null)" = '' ]
	[ "$(echo line | dcache run 1h -- sort)" = line ]
}

@test "an empty DCACHE_STORE selects the local cache" {
	for _ in miss hit; do DCACHE_STORE='' dcache run 1h -- sh count; done
	runs 1
}
