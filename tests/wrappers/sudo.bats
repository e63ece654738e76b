# Tests that work under sudo holds a lock and delays a retry, although its user may not signal it.
# sudo passes TERM only to its own child, so the program that this child has started goes on.

load ../vigil/lib/host

setup() {
	needs sudo
	host_setup
	local bin
	bin=$(dirname "$(command -v dlock)")
	install "$bin"/{backoff,bulkhead} "/proc/$host_pid/root/usr/local/bin"
	mkdir etc/pam.d
	printf '%s required pam_permit.so\n' auth account session >etc/pam.d/sudo
	printf '%s\n' 'Defaults !fqdn,!syslog' \
	    'ann ALL=(root) NOPASSWD: /usr/local/bin/deploy' >etc/sudoers
	chmod 440 etc/sudoers
	home=/proc/$host_pid/root/home
	mkfifo "$home/gate"
	printf '%s\n' '#!/bin/sh' '[ $# = 0 ] || exit 0' \
	    'sh -c "echo >>/home/starts; read -r _ <>/home/gate; echo >>/home/ends"; :' \
	    >"/proc/$host_pid/root/usr/local/bin/deploy"
	in_host chmod 755 /usr/local/bin/deploy
	! grep -q 'NoNewPrivs:.1' /proc/self/status ||
	    skip 'by design: set-user-ID programs are disabled here'
	as ann sudo -n deploy check
}
teardown() {
	[ -z "${home-}" ] || printf '\n\n' 1<>"$home/gate"
	host_teardown
}

# start COMMAND...: runs the command as ann until deploy works, and sets $wrapper to its pid.
start() {
	rm -f "$home"/{starts,ends}
	as ann sh -c 'echo $$ >"$HOME/pid"; exec "$@"' - "$@" >/dev/null 2>err 3>&- &
	wait_for 60 test -s "$home/starts"
	wrapper=$(<"$home/ann/pid")
}
has_no_deploy_script() { ! pgrep --ns "$host_pid" --nslist mnt -x deploy >/dev/null; }

# is_held_until_work_ends: asserts that the lock "l" becomes free only after deploy's program.
is_held_until_work_ends() {
	exits_with 75 as ann dlock -w 300ms l true
	echo >"$home/gate"
	as ann dlock -w 60 l test -s /home/ends
}

@test "work under sudo keeps the lock after TERM or KILL to dlock or bulkhead" {
	for signal in TERM KILL; do
		for words in 'dlock l' 'bulkhead -N l -j 1 --'; do
			# shellcheck disable=SC2086 # These are several words.
			start $words sudo deploy
			kill -$signal "$wrapper"
			wait_for 60 has_no_deploy_script
			is_held_until_work_ends
		done
	done
}

@test "a caller that work under sudo blocks gets its name" {
	start dlock l sudo deploy
	kill "$wrapper"
	wait_for 60 gone "$wrapper"
	run -75 as ann dlock -n -E 0 l true
	[[ $output == *'held only by'*'(sh)'* ]]
}

@test "work under sudo keeps the lock of a script that is killed, or leaves it in the background" {
	# shellcheck disable=SC2016 # The inner shell expands this.
	local hold='eval "$(dlock hold l --pid $$)"'
	start sh -c "$hold; sudo deploy; :"
	kill -KILL "$wrapper"
	is_held_until_work_ends
	start sh -c "$hold; sudo deploy &"
	wait_for 60 gone "$wrapper"
	is_held_until_work_ends
}

@test "a forced release waits for work under sudo" {
	start dlock -k 100ms l sudo deploy
	as ann sh -c 'dlock release --force l --why test && test -s /home/ends' 3>&- &
	local release=$!
	wait_for 60 has_no_deploy_script
	is_held_until_work_ends
	wait "$release"
}

@test "a retry waits for work under sudo that a failed attempt has left" {
	# shellcheck disable=SC2016 # The inner shell expands this.
	start backoff -n 2 --delay 0 -- sh -c '[ "$BACKOFF_TRY" = 1 ] || exec cp /home/ends "$HOME"
	    sudo deploy & until [ -s /home/starts ]; do sleep 0.01; done; exit 1'
	local chain=$!
	wait_for 60 has_no_deploy_script
	echo >"$home/gate"
	wait "$chain"
	[ -s "$home/ann/ends" ]
}
