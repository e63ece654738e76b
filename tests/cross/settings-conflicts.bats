# Settings that would send two commands to different stores.
# shellcheck disable=SC2154 # stderr is set by run
bats_require_minimum_version 1.5.0
load ../lib/common

setup() {
	cd "$BATS_TEST_TMPDIR" || exit
	export SHOAL_ENV=$PWD/env
	use_state_dir_for_locks
	umask 022
}

@test "two values for one setting are refused, and a repeated value is accepted" {
	printf '%s\n' DLOCK_STORE=old '# moved' DLOCK_STORE=new >"env"
	run -78 dlock job touch ran
	[[ $output == *"line 3: DLOCK_STORE already has another value in line 1"* ]]
	printf '%s\n' DLOCK_STORE=old DLOCK_STORE= >"env"
	run -78 dlock job touch ran
	[[ ! -e ran && ! -e old && ! -e new ]]
	run -0 --separate-stderr vigil run -s runs job -- echo ran
	[[ $output == ran && $stderr == *"line 2: "* ]]
	printf '%s\n' "DLOCK_STORE=$PWD/old" "DLOCK_STORE='$PWD/old'" >"env"
	run -0 dlock job true
	[[ -z $output && -d old ]]
}

@test "dlock refuses FLEET=true, FLEET=yes, and FLEET=1 without a cluster" {
	for value in true yes 01; do
		printf '%s\n' RAFTD_STORE=locks "FLEET=$value" >"env"
		run -78 dlock job true
		[[ $output == *"line 2: FLEET must be 0 or 1" ]]
	done
	run -78 dlock doctor -q
	echo FLEET=1 >"env"
	run -78 dlock job touch ran
	[[ $output == *"no store for the fleet's locks"* && ! -e ran ]]
	dlock --store locks job true
	DLOCK_STORE=locks dlock job true
	evlog -s events append s -t T <<<1
}

@test "a file whose lines end in carriage returns alone is refused" {
	printf '# stores\rDLOCK_STORE=locks\r' >"env"
	run -78 dlock job true
	[[ $output == *"line 1: a carriage return"* ]]
}

@test "a store path that ends in a space or a comment is refused unless it already exists" {
	: >"env"
	for store in 'lk ' 'lk # the locks' 'lk #locks' "file:$PWD/lk "; do
		DLOCK_STORE=$store run -78 dlock job true
		[[ $output == *"DLOCK_STORE ends in a "* ]]
	done
	run -78 dlock --store 'lk ' job true
	EVLOG_STORE='lk ' run -78 evlog append s -t T <<<1
	[ -z "$(find . -name 'lk*')" ]
	dlock --store 'run #1' job true
	mkdir 'lk '
	run -0 dlock --store 'lk ' job true
	[ -z "$output" ]
	mkdir lk
	DLOCK_STORE='lk ' run -78 dlock job true
	[[ $output == *"but 'lk' exists too"* ]]
}

@test "a settings file that other users can replace is used with a warning" {
	mkdir -m 777 open
	echo "DLOCK_STORE=$PWD/locks" >open/env
	SHOAL_ENV=$PWD/open/env
	run -0 dlock job true
	[[ $output == *"everybody can write the directory of this file"* && -d locks ]]
	chmod +t open
	run -0 dlock job true
	[ -z "$output" ]
	((EUID == 0)) || skip "by design: only root can give a file to any group"
	chgrp 61001 open/env
	chmod g+w open/env
	run -0 dlock job true
	[[ $output == *"the group 61001 can change this file"* ]]
}

@test "a relative store path is refused in the user's settings, but not in a project's own file" {
	mkdir shoal
	for value in locks file:locks "'\$RAFTD_STORE'"; do
		echo "DLOCK_STORE=$value" >shoal/env
		SHOAL_ENV='' XDG_CONFIG_HOME=$PWD run -78 dlock job true
		[[ $output == *"DLOCK_STORE is a relative path"* && $(ls) == shoal ]]
	done
	SHOAL_ENV='' XDG_CONFIG_HOME=$PWD evlog -s events append s -t T <<<1
	echo DLOCK_STORE=locks >"env"
	run -0 dlock job true
	[[ -z $output && -d locks ]]
}

@test "a variable in the settings file is refused" {
	echo "DLOCK_STORE=\$RAFTD_STORE" >"env"
	run -78 dlock job true
	[[ $output == *"is not expanded in this file: write out the full value" ]]
}

@test "conflicting values for a setting cause an error only in the tools that use the setting" {
	printf '%s\n' "EVLOG_STORE=$PWD/a" "EVLOG_STORE=$PWD/b" >"env"
	run -0 --separate-stderr dlock job echo ran
	[[ $output == ran && $stderr == *"line 2: EVLOG_STORE already has another value"* ]]
	run -78 evlog append s -t T <<<1
	[[ $output == *"cannot use EVLOG_STORE"* && ! -e a && ! -e b ]]
	EVLOG_STORE=$PWD/c evlog append s -t T <<<1
	printf '%s\n' FLEET=1 "RAFTD_STORE=$PWD/a" "RAFTD_STORE=$PWD/b" >"env"
	run -78 dlock job true
	printf '%s\n' TALLY_STORE="$PWD"/{a,b} SHOAL_LOG={info,warn} >"env"
	run -3 breaker -N a -- sh -c 'exit 3'
}

@test "FLEET accepts no, false and off, and an invalid FLEET value does not stop evlog" {
	for value in no false Off; do
		printf '%s\n' "RAFTD_STORE=$PWD/fleet" "FLEET=$value" >"env"
		dlock job true
	done
	[ ! -e fleet ]
	echo FLEET=yes >"env"
	run -0 evlog -s events append s -t T <<<1
}
