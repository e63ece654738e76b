# Helpers for the script of a test case.  $W is the wrapper, or empty; $1 is the script.

# note TEXT...: records an observation.
note() { echo "$*" >>notes; }

# await COMMAND...: runs the command until it succeeds, for at most a minute.
await() {
	local deadline=$((SECONDS + 60))
	until "$@"; do
		[ "$SECONDS" -lt "$deadline" ] || return 1
		sleep 0.02
	done
}

# start COMMAND...: starts a command in the background, and waits until it creates the file "ready".
# INT and QUIT are reset, because a shell makes background commands ignore them.
start() {
	env --default-signal=INT,QUIT "$@" &
	pid=$!
	await test -e ready
}

# finish: waits for the command that `start` has started, and records its exit status.
finish() {
	wait "$pid" 2>/dev/null
	note "status $?"
}

is_stopped() { grep -qs '^State:.T' "/proc/$1/status"; }
has_ended() { ! grep -qs '^State:.[^Z]' "/proc/$1/status"; }

# Closes descriptors that were inherited from the test runner.  Bash reads this script from 255.
for fd in "/proc/$$/fd"/*; do
	fd=${fd##*/}
	[ "$fd" -le 2 ] || [ "$fd" -eq 255 ] || exec {fd}>&-
done

[[ $W != 'sagarun run'* ]] || evlog init "$SAGARUN_STORE"
# A step needs a run.  That run is detached and unmarked, so that a case observes only the step.
if [[ $W == 'sagarun step'* ]]; then
	# shellcheck disable=SC2016 # The inner shell expands the variables.
	read -r SAGA_ID SAGA_RUN < <(env -u TRANSPARENCY_MARK setsid -f sagarun run saga -- sh -c \
	    'echo "$SAGA_ID $SAGA_RUN"; tail --pid "$0" -s 0.1 -f /dev/null >/dev/null' \
	    $$ 2>/dev/null)
	export SAGA_ID SAGA_RUN
fi
# shellcheck disable=SC1090 # the harness writes the script
source "$1"
