# Output for eval "$(TOOL ...)" must make the script exit if it is incomplete, in every shell.

load ../lib/common

bats_require_minimum_version 1.5.0

setup() {
	cd "$BATS_TEST_TMPDIR" || exit
	export DLOCK_STORE=$PWD/locks
}
teardown() {
	[ -z "${asker-}" ] || stop "$asker"
}

# in_each_shell ARGUMENT...: runs each installed shell with these arguments, with and without -e.
# Reports the shells that are not installed.
in_each_shell() {
	local shell missing=
	for shell in dash bash 'bash --posix' 'busybox sh' mksh ksh; do
		command -v "${shell%% *}" >/dev/null || {
			missing+=" ${shell%% *}"
			continue
		}
		# shellcheck disable=SC2086 # a shell and its options
		if ! $shell "$@" || ! $shell -e "$@"; then
			echo "in $shell"
			return 1
		fi
	done
	[ -z "$missing" ] || echo "# not installed:$missing" >&3
}

# cuts FILE: truncates the shell code in FILE at each byte after its first part, which a tool prints
# before it waits.  Evaluating the result must make a script exit with a nonzero status, also if `||
# echo exit 75` has appended to it.
cuts() {
	cat >cuts <<-'END'
	whole=$(cat "$1"; echo x)
	whole=${whole%?x}
	first=${whole%_ [A-Z]*}_
	text=${whole%?}
	count=0
	while [ "$text" != "$first" ]; do
		for more in '' 'exit 75'; do
			status=0
			(eval "$text$more"; : >on) >/dev/null 2>&1 || status=$?
			if [ "$status" -eq 0 ] || [ -e on ]; then
				echo "status $status behind: $text$more"
				exit 1
			fi
		done
		text=${text%?}
		count=$((count + 1))
	done
	[ "$count" -gt 50 ]
	END
	in_each_shell cuts "$1"
}

# first_part FILE COMMAND...: a command that has to wait must print the whole first part of FILE in
# a single write, and evaluating only that part must make a script exit.
first_part() {
	local file=$1
	shift
	mkfifo pipe
	"$@" >pipe 3>&- &
	asker=$!
	dd bs=65536 count=1 status=none <pipe >waiting
	[ "$(wc -c <waiting)" -le 4096 ]
	[ "$(head -c "$(wc -c <waiting)" "$file")" = "$(cat waiting)" ]
	# shellcheck disable=SC2016 # for the shell that is tested
	in_each_shell -c '(eval "$(cat waiting)"; echo goes on >ran) || [ $? -eq 75 ]'
	[ ! -e ran ]
}

@test "dlock hold: a script that evals a truncated copy of its output exits" {
	sleep 1000 3>&- &
	local sleeper=$!
	# Before its exec the process is still a shell, for which dlock prints other code.
	wait_for 60 grep -qx sleep "/proc/$sleeper/comm"
	dlock hold 'a b*?$(c)' --pid $sleeper >text
	# shellcheck disable=SC2016 # for the shell that is tested
	in_each_shell -c 'eval "$(cat text)"; [ "$DLOCK_NAME $DLOCK_TOKEN" = "a b*?\$(c) 1" ]'
	cuts text
	first_part text dlock hold 'a b*?$(c)' --pid $sleeper
	kill "$asker"
	dlock hold shell --pid $$ >text
	cuts text
	in_each_shell -c 'eval "$(cat text)"; dlock assert'
	sh -c 'eval "$(cat text)"; dlock release shell'
	stop $sleeper
}

@test "dlock hold: if dlock is killed while it waits, the script does not run without the lock" {
	sleep 1000 3>&- &
	local sleeper=$! signal
	dlock hold job --pid $sleeper >text
	echo 'eval "$(dlock hold job --pid $$)"; touch ran' >script
	for signal in TERM KILL; do
		sh script 3>&- &
		asker=$!
		wait_for 60 eval 'dlock who job | grep -q ^waits'
		kill "-$signal" "$(pgrep -P "$asker" dlock)"
		exits_with 75 wait "$asker"
		wait_for 60 eval '! dlock who job | grep -q ^waits'
	done
	[ ! -e ran ]
	stop $sleeper
}
