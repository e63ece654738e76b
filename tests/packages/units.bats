# The systemd units and the cron lines that an installation provides.
# shellcheck disable=SC2030,SC2031 # bats runs each test in a subshell
bats_require_minimum_version 1.5.0

load ../lib/common

setup() {
	cd "$BATS_TEST_TMPDIR" || exit
	top=$BATS_TEST_DIRNAME/../..
	mkdir bin
	# shellcheck disable=SC2016 # the program's own variables
	printf '#!/bin/sh\nprintf "<%%s>" "$@"; echo " ${SHOAL_KEY_FILE-no key}"\n' >bin/raftd
	chmod +x bin/raftd
}

teardown() { stop_started; }

unit() { "$top/share/systemd/unit" raftd "$PWD/bin/raftd"; }

# keep_renewing UNIT ID:FILE...: starts the process that renews the copies in the directory run.
keep_renewing() {
	PATH=$PWD/bin:$PATH "$top/share/systemd/unit" --renew "$1" run "${@:2}" 3>&- &
	started $!
}

@test "a daemon's unit prints sample OPTIONS lines if its file in /etc/default is missing" {
	run unit
	[[ $status -eq 78 && $output == *"/etc/default/raftd says how"* ]]
	[[ $(grep -c '^OPTIONS="--listen .*"' <<<"$output") -eq 2 ]]
}

# With the default of three copies, a ring of one node would refuse every write.
@test "chordd accepts a write when started with the suggested single-host options" {
	run "$top/share/systemd/unit" chordd chordd
	eval "$(grep 'this host only' <<<"$output" | sed 's/ *(this.*//')"
	OPTIONS="${OPTIONS/:8510/:0} --port-file port --data ring" \
	    "$top/share/systemd/unit" chordd chordd 2>log 3>&- &
	started $!
	wait_for 60 test -s port
	chordctl -s "http://127.0.0.1:$(<port)" put a 1
}

@test "the suggested options line for vigil is valid" {
	local line
	run "$top/share/systemd/unit" vigil "$PWD/bin/raftd"
	line=$(grep -- --notify <<<"$output")
	eval "${line//\$/\\\$}" # systemd expands no variables in an environment file
	OPTIONS=$OPTIONS run "$top/share/systemd/unit" vigil "$PWD/bin/raftd"
	# shellcheck disable=SC2016 # vigil's variable
	[[ $status -eq 0 && $output == *'<mail -s "$ALERT" root>'* ]]
}

@test "the unit splits OPTIONS as a shell does, and takes the key from systemd's credentials" {
	export OPTIONS="--listen 127.0.0.1:8500 --name 'a b' --x=*"
	[ "$(unit)" = "<--listen><127.0.0.1:8500><--name><a b><--x=*> no key" ]
	mkdir cred
	export CREDENTIALS_DIRECTORY=$PWD/cred
	echo none >cred/key
	[[ $(unit) == *" no key" ]]
	raftctl keygen key; cp key cred/key
	[[ $(unit) == *" $PWD/cred/key" ]]
}

@test "vigil's unit falls back to the cluster key with a warning if vigil has no key of its own" {
	export OPTIONS=--check CREDENTIALS_DIRECTORY=$PWD
	raftctl keygen key
	echo none >own-key
	run -0 "$top/share/systemd/unit" vigil "$PWD/bin/raftd"
	[[ ${lines[0]} == 'vigil uses the cluster key;'* && ${lines[1]} == "<--check> $PWD/key" ]]
	rm own-key
	vigil keygen own-key
	run -0 "$top/share/systemd/unit" vigil "$PWD/bin/raftd"
	[ "$output" = "<--check> $PWD/own-key" ]
}

@test "vigil's unit sets VIGIL_RECEIVERS only if a receivers file is configured" {
	export OPTIONS=VIGIL_RECEIVERS CREDENTIALS_DIRECTORY=$PWD
	echo none >receivers
	run -1 "$top/share/systemd/unit" vigil printenv
	echo 'command true' >receivers
	run -0 "$top/share/systemd/unit" vigil printenv
	[ "$output" = "$PWD/receivers" ]
}

@test "vigil's unit updates its copy of the receivers file, unless a drop-in overrides the path" {
	[ "$(id -u)" = 0 ] || skip 'by design: only root renews the copy'
	export OPTIONS=VIGIL_RECEIVERS RUNTIME_DIRECTORY=$PWD/run
	mkdir run
	[ "$("$top/share/systemd/unit" vigil printenv)" = "$PWD/run/receivers" ]
	printf '%s\n' '#!/bin/sh' 'echo LoadCredential='{receivers:file,last:file} >bin/systemctl
	chmod +x bin/systemctl
	echo 'command true' >file
	touch run/last # This copy shows that a round is complete.
	keep_renewing vigil receivers:file last:file
	wait_for 60 cmp file run/last
	vigil notify --test --receivers run/receivers
	echo 'echo LoadCredential=receivers:other' >>bin/systemctl
	echo 'command false' >file
	wait_for 60 cmp file run/last
	[ "$(<run/receivers)" = 'command true' ]
}

@test "each daemon's unit renews its copy of a token file that only root can read" {
	local name file
	[ "$(id -u)" = 0 ] || skip 'by design: only root renews the copy'
	for name in raftd chordd vigil; do
		file=$top/share/systemd/$name.service
		grep -x "Wants=.* shoal-files@$name.service" "$file"
		grep -x "LoadCredential=$name-tokens:/etc/shoal/$name-tokens" "$file"
		grep -x "RuntimeDirectory=shoal-$name" "$file"
		grep '^RestrictAddressFamilies=.* AF_NETLINK' "$file"
	done
	mkdir run copies
	echo old >copies/chordd-tokens
	OPTIONS='--token-file /etc/shoal/chordd-tokens' RUNTIME_DIRECTORY=run \
	    CREDENTIALS_DIRECTORY=copies run -0 "$top/share/systemd/unit" chordd echo
	[[ $output == '--token-file run/chordd-tokens' && $(<run/chordd-tokens) == old ]]
	printf '#!/bin/sh\necho LoadCredential=chordd-tokens:file\n' >bin/systemctl
	chmod +x bin/systemctl
	echo new >file
	keep_renewing chordd receivers:missing chordd-tokens:file
	wait_for 60 cmp file run/chordd-tokens
	sed -i s/new/old/ file
	wait_for 60 cmp file run/chordd-tokens
	rm file
	wait_for 60 cmp /dev/null run/chordd-tokens
	[ ! -e run/receivers ]
}

@test "a reload fails if a credential that the daemon uses has changed" {
	check() { "$top/share/systemd/unit" --reload x.service copies key:key own-key:own; }
	mkdir copies
	raftctl keygen copies/key
	CREDENTIALS_DIRECTORY=$PWD/copies raftd --dev --listen 127.0.0.1:0 --port-file port \
	    --key-file copies/key 2>log 3>&- &
	export MAINPID=$!
	started $!
	wait_for 60 test -s port
	check
	wait_for 60 grep -q 'restart the unit if the original file has changed' log
	echo none | tee copies/key >copies/own-key
	check
	echo old | tee key >copies/key
	check
	echo new >key
	run -1 check
	[[ $output == "key has changed, "*"'systemctl restart x.service'" ]]
	OPTIONS='--key-file other' check
	echo own | tee own >copies/own-key
	check
	echo new >own
	run -1 check
	rm own
	run -0 check
	[[ $output == "own does not exist; "* ]]
}

@test "a reload ignores a changed credential file that the running daemon does not use" {
	check() { "$top/share/systemd/unit" --reload x.service copies "$1:$1"; }
	raftd --dev --listen 127.0.0.1:0 --port-file port 2>log 3>&- &
	export MAINPID=$!
	started $!
	wait_for 60 test -s port
	mkdir copies
	echo used | tee copies/key >copies/receivers
	echo unused | tee key >receivers
	run -1 check receivers
	VIGIL_RECEIVERS=other check receivers
	touch -d '+1 hour' copies/key
	run -0 check key
	[[ $output == "x.service does not use key; "* ]]
}

@test "each unit's ExecReload line lists every credential that the unit loads" {
	local file credential count=0
	while IFS=: read -r file credential; do
		grep -E "^ExecReload=.*--reload .* ${credential#*=}( |$)" "$file"
		count=$((count + 1))
	done < <(grep ^LoadCredential= "$top"/share/systemd/*.service)
	[ "$count" -gt 0 ]
}

@test "the units are valid, and systemd-analyze rates the daemons as well sandboxed" {
	local name score
	needs systemd-analyze
	for name in raftd chordd vigil; do
		sed "s,@PREFIX@,/usr,g" "$top/share/systemd/$name.service" >"$name.service"
		run systemd-analyze security --offline=yes "$PWD/$name.service"
		[[ $output != *"Invalid"* && $output != *"Unknown"* ]]
		score=$(sed -n 's/.*level for [^:]*: \([0-9]*\)\.\([0-9]\).*/\1\2/p' <<<"$output")
		[ "$score" -lt "$([ "$name" = vigil ] && echo 25 || echo 15)" ]
	done
}

# With User=, any system call filter implies NoNewPrivileges= (see systemd.exec(5)), which breaks
# setuid mail programs.  tests/packages/fleet.bats sends a real mail.
@test "vigil's unit lets a --notify command send mail" {
	local unit=$top/share/systemd/vigil.service
	grep -q '^ExecStart=!/usr/bin/setpriv --reuid=vigil ' "$unit"
	run ! grep -E '^(NoNewPriv|PrivateUsers)' "$unit"
}

# These units run the user's commands, which may need any privilege, as sudo, sysctl and mail do.
@test "the template units that run users' commands do not restrict privileges" {
	run ! grep -E '^(NoNewPriv|Private|Protect|Restrict[ANRS]|SystemCall|Capab)' \
	    "$top"/share/systemd/*@.service
}

# By default systemd gives up after five starts in ten seconds, before some networks are up.
@test "systemd never stops restarting a unit" {
	run grep -L '^StartLimitIntervalSec=0$' "$top"/share/systemd/*.service
	[ -z "$output" ]
}

@test "the units refer only to programs that exist" {
	local program
	while read -r program; do
		[ -x "$B/$program" ] || [ "$program" = libexec/unit ]
	done < <(grep -rho '@PREFIX@/[^ ]*' "$top/share/systemd" | sed 's,@PREFIX@/,,; s,shoal/,,')
}

@test "the cron lines print nothing on a healthy host that uses no stores" {
	local line
	export STATE_DIRECTORY=$PWD/state VIGIL_STORE=$PWD/jobs SAGARUN_STORE=$PWD/sagas
	export DLOCK_STORE=$STATE_DIRECTORY
	while read -r _ _ _ _ _ _ line; do
		run bash -c "$line"
		[[ $status -eq 0 && -z $output ]] || {
			echo "$line: $status $output"
			return 1
		}
	done < <(grep -E '^[*0-9].*(sagarun|shoal doctor)' "$top/share/cron/shoal")
}

@test "leftover cron lines print nothing after the package is removed" {
	local line
	while read -r _ _ _ _ _ _ line; do
		run ! env PATH=/none /bin/sh -c "$line"
		[ -z "$output" ] || {
			echo "$line: $output"
			return 1
		}
	done < <(grep '^[*0-9]' "$top/share/cron/shoal")
}
