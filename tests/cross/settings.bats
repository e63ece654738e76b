# The settings file gives the tools the same variables under cron, systemd and a terminal.
# shellcheck disable=SC2154 # stderr is set by run
bats_require_minimum_version 1.5.0
load ../lib/common

setup() {
	cd "$BATS_TEST_TMPDIR" || exit
	export SHOAL_ENV=$PWD/env
	use_state_dir_for_locks
}

teardown() { stop_started; }

# set_lines LINE...: writes the settings file.
set_lines() {
	printf '%s\n' "$@" >"env"
}

# bats test_tags=quick
@test "a store comes from the file when the variable is not set" {
	set_lines "EVLOG_STORE=$PWD/of-file"
	echo 1 | evlog append -q s -t T
	[ -d of-file ]
	echo 1 | EVLOG_STORE=$PWD/of-variable evlog append -q s -t T
	[ -d of-variable ]
	echo 1 | env -i PATH="$PATH" HOME="$PWD" SHOAL_ENV="$PWD/env" evlog append -q s -t T
	[ "$(evlog read s | wc -l)" -eq 2 ]
}

# bats test_tags=quick
@test "a variable that is set to the empty string overrides the settings file" {
	set_lines "TALLY_STORE=http://127.0.0.1:1"
	TALLY_STORE='' STATE_DIRECTORY=$PWD/here tally inc jobs_total
	[ -d here ]
}

# bats test_tags=quick
@test "the user's settings file takes precedence over the host's" {
	mkdir -p config/shoal .config/shoal
	echo "EVLOG_STORE=$PWD/xdg" >config/shoal/env
	echo "EVLOG_STORE=$PWD/home" >.config/shoal/env
	echo 1 | env -u SHOAL_ENV XDG_CONFIG_HOME="$PWD/config" HOME="$PWD" evlog append -q s -t T
	[ -d xdg ]
	echo 1 | env -u SHOAL_ENV -u XDG_CONFIG_HOME HOME="$PWD" evlog append -q s -t T
	[ -d home ]
}

# bats test_tags=quick
@test "with FLEET=1, locks use the cluster's store unless DLOCK_STORE is set" {
	set_lines "RAFTD_STORE=file-of-raftd" "FLEET=1"
	dlock -n job true
	[ -d file-of-raftd ]
	set_lines "RAFTD_STORE=other"
	dlock -n job true
	[ ! -e other ]
	set_lines "RAFTD_STORE=other" "DLOCK_STORE=locks" "FLEET=1"
	dlock -n job true
	[[ -d locks && ! -e other ]]
	# An empty value counts as set.
	set_lines "RAFTD_STORE=http://127.0.0.1:1" "DLOCK_STORE=" "FLEET=1"
	dlock -n here true
	[ -e "$STATE_DIRECTORY/here.lock" ]
}

@test "with FLEET=1, a nested lock uses the fleet's store inside a local lock" {
	set_lines "RAFTD_STORE=$PWD/fleet" "FLEET=1"
	run -0 dlock --store here a dlock b bulkhead -N c -j 1 -- true
	[[ -z $output && -e fleet/b.lock && -e fleet/c.lock ]]
}

@test "a link to a missing settings file is refused, except by a wrapper that only observes" {
	mkdir -p config/shoal
	ln -s missing config/shoal/env
	run -78 env -u SHOAL_ENV XDG_CONFIG_HOME="$PWD/config" dlock job touch ran
	[[ $output == *"config/shoal/env: it is a link to a missing file"* && ! -e ran ]]
	env -u SHOAL_ENV XDG_CONFIG_HOME="$PWD/config" vigil run -s runs job -- touch ran
	[ -e ran ]
}

@test "without HOME, the settings file in the user's home directory is read" {
	unshare -rm true || skip "by design: this machine allows no mount namespace"
	mkdir -p home/.config/shoal
	echo "DLOCK_STORE=$PWD/locks" >home/.config/shoal/env
	echo "root:x:0:0::$PWD/home:/bin/sh" >passwd
	run -0 unshare -rm sh -c 'mount --bind passwd /etc/passwd &&
	    env -u SHOAL_ENV -u XDG_CONFIG_HOME -u HOME dlock job true'
	[[ -z $output && -e locks/job.lock ]]
}

# bats test_tags=quick
@test "an invalid line is reported with its line number, and nothing runs" {
	set_lines "# stores" "DLOCK_STOER=x"
	run --separate-stderr dlock -n job echo runs
	[[ $status -eq 78 && -z $output ]]
	[[ $stderr == "dlock: $PWD/env: line 2: "*"'DLOCK_STOER'"* ]]
	set_lines "DLOCK_STORE=a b"
	run --separate-stderr dlock -n job echo runs
	[[ $status -eq 78 && -z $output && $stderr == *"line 1: "* ]]
}

@test "vigil run still runs its command if the settings file has an invalid line" {
	set_lines "NO_SETTING=1" "VIGIL_STORE=$PWD/runs"
	run --separate-stderr vigil run backup -- echo ran
	[[ $status -eq 0 && $output == ran && $stderr == *"line 1: "*"'NO_SETTING'"* ]]
	[ -d runs ]
}

@test "a file that others can change is refused" {
	set_lines "DLOCK_STORE=x"
	chmod o+w env
	run dlock -n job true
	[[ $status -eq 78 && $output == *"another user can change it"* ]]
}

@test "an explicitly named settings file must exist and be a regular file" {
	run dlock -n job true
	[[ $status -eq 78 && $output == *"$PWD/env"*"No such file"* ]]
	mkdir env
	run dlock -n job true
	[[ $status -eq 78 && $output == *"not a regular file"* ]]
	SHOAL_ENV=/dev/null DLOCK_STORE=locks dlock -n job true
}

@test "another user's settings file is ignored, whatever HOME is set to" {
	((EUID == 0)) || skip "only root can become another user"
	mkdir -p .config/shoal
	echo "DLOCK_STORE=$PWD/theirs" >.config/shoal/env
	chown 65534 .config/shoal/env
	env -u SHOAL_ENV -u XDG_CONFIG_HOME HOME="$PWD" dlock mine true
	[[ -e $STATE_DIRECTORY/mine.lock && ! -e theirs ]]
	chown 0 .config/shoal/env
	chmod 700 .config
	mkdir -m 777 shared
	cp "$(command -v dlock)" shared/ # the build may be in a directory of root
	chmod 711 "$PWD"
	run setpriv --reuid=65534 --clear-groups env -u SHOAL_ENV -u XDG_CONFIG_HOME HOME="$PWD" \
		STATE_DIRECTORY=/nowhere shared/dlock doctor
	[[ $status -ne 78 && $output != */env* ]]
}

@test "sourcing the settings file in a shell gives the same values that the tools read" {
	set_lines "# of the fleet" "EVLOG_STORE='$PWD/a b'" 'RAFTD_STORE="http://a:1,b:2"'
	echo 1 | evlog append -q s -t T
	# shellcheck disable=SC1091 # it is made here
	. ./env
	[[ -d $EVLOG_STORE && $RAFTD_STORE == http://a:1,b:2 ]]
}

@test "SHOAL_TOKEN takes precedence over the token file of the settings" {
	local shop
	set_lines
	shop=$(raftctl token add shop --write shop/ --file tokens)
	(umask 077 && raftctl token add bank --write bank/ --file tokens >bank.token)
	raftd --dev --listen 127.0.0.1:0 --port-file port --token-file tokens 2>log 3>&- &
	started $!
	wait_for 60 test -s port
	set_lines "RAFTD_STORE=http://127.0.0.1:$(<port)" "SHOAL_TOKEN_FILE=$PWD/bank.token" FLEET=1
	raftctl put bank/a 1 --timeout 60s
	SHOAL_TOKEN=$shop dlock shop/deploy raftctl put shop/a 1
	SHOAL_TOKEN=$shop run -77 raftctl put bank/a 2
	# A CI job gets an empty variable if its secret is missing.
	SHOAL_TOKEN='' run -77 raftctl put bank/a 2
	SHOAL_TOKEN=$shop SHOAL_TOKEN_FILE=bank.token raftctl put bank/a 3
	SHOAL_TOKEN=$shop SHOAL_TOKEN_FILE='' raftctl put shop/a 2
	set_lines SHOAL_TOKEN_FILE=/missing
	SHOAL_TOKEN=$shop raftctl -s "http://127.0.0.1:$(<port)" put shop/a 3
}
