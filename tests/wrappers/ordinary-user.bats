# Tests the wrappers as an ordinary user whose default stores cannot be used.

load ../vigil/lib/host
load lib/compare

setup() {
	host_setup
	local bin
	bin=$(dirname "$(command -v vigil)")
	install "$bin"/{backoff,breaker,bulkhead,ratelimit,dcache,span,jlog,tally} \
	    "/proc/$host_pid/root/usr/local/bin"
}
teardown() { host_teardown; }

# all_run [ENV_ARGUMENT]...: asserts that each wrapper whose store is optional runs the command.
all_run() {
	local words
	for words in "${wrappers[@]}" 'backoff --on 99 --budget job:0.2 --' \
	    'breaker -N job --else-last /home/ann/last --' \
	    'env ratelimit -N job --on-away run 1000/s --'; do
		case $words in dlock* | raftctl* | sagarun* | bulkhead* | rate*) continue ;; esac
		# shellcheck disable=SC2086 # several words
		as ann env "$@" $words sh -c 'echo "has" "run"; exit 7' >out 2>&1 ||
		    echo "exit $?" >>out
		[[ $(<out) == *'has run'*'exit 7' ]] || { echo "$words: $(<out)" && false; }
	done
}

@test "wrappers run the command when HOME is not set" {
	all_run -u HOME
	run -78 as ann env -u HOME dlock job echo ran
	[[ $output == *'HOME is not set'* ]]
}

@test "wrappers work without a home directory" { all_run HOME=/nonexistent; }

@test "wrappers run the command on a read-only disk, before and after the stores exist" {
	in_host mount -o remount,ro /home
	all_run TMPDIR=/home/ann
	in_host mount -o remount,rw /home
	all_run
	in_host mount -o remount,ro /home
	all_run TMPDIR=/home/ann
}

@test "wrappers run the command on a full disk, before and after the stores exist" {
	fill() { as ann dd if=/dev/zero of=/home/ann/fill bs=64k status=none 2>/dev/null || :; }
	in_host mount -o remount,size=8m /home
	fill
	all_run TMPDIR=/home/ann
	run -74 as ann ratelimit -N new 1/h -- echo ran
	run -74 as ann dlock new echo ran
	[[ $output == *"/new.lock' for the fencing tokens: "*'No space left on device' ]]
	run -74 as ann bulkhead -N job -j 1 -- echo ran
	[[ $output == *"'--on-away run' runs the command without a place" ]]
	[ "$(as ann bulkhead -N job -j 1 --on-away run -- echo ran 2>err)" = ran ]
	as ann rm /home/ann/fill
	all_run
	as ann bulkhead -N job -j 1 -- true
	fill
	all_run TMPDIR=/home/ann
	[ "$(as ann bulkhead -N job -j 1 -- echo ran)" = ran ]
}

@test "deadline reports the processes of another user that it could not end" {
	# A set-user-ID copy of setpriv, in the test's private /usr/local, simulates sudo.
	in_host install -m 4755 "$(command -v setpriv)" /usr/local/bin/become
	in_host mkfifo /home/release
	as ann become --reuid 61002 true || skip 'by design: set-user-ID programs are disabled here'
	# With -k 0 the watchdog acts at the same time as deadline, and must not delay the exit.
	scenario() {
		exits_with 124 as ann timeout -s KILL 90 deadline -k "$grace" "$limit" -- sh -c \
		    'become --reuid 61002 cat /home/release >/dev/null 2>&1; true' 2>err 3>&-
	}
	# The FIFO has a reader only if the command had changed its user before the deadline.
	release_survivor() { in_host timeout 10 sh -c ': >/home/release'; }
	for grace in 0 1; do with_enough_time 3000 scenario release_survivor; done
	grep -q 'only another user can end process .* (cat)' err
}

@test "breaker --else-last does not follow the link of another user" {
	in_host sh -ec 'mkdir -m 777 /home/team; mkdir -m 700 /home/root
	    echo secret >/home/root/key'
	as ann ln -s /home/root/key /home/team/last
	as ann ln -s /home/root /home/team/dir
	for path in /home/team/last /home/team/dir/key; do
		as root breaker -N api --else-last $path -- echo new >out 2>err
		grep -q 'the output is not saved' err
		as root breaker trip api
		run -77 as root breaker -N api --else-last $path -- echo new
		[[ $output != *secret* ]]
		as root breaker reset api
	done
	[ "$(in_host cat /home/root/key)" = secret ]
}

# This user has no control group, so dlock can find such a daemon (ssh-agent is an example) only by
# following parent pids.
@test "dlock --max-hold and --restart stop a daemon that has cleared its environment" {
	local daemon='env -i setsid -f sh -c "echo; exec sleep 1000" 2>&- | read -r _'
	run -124 as ann dlock --max-hold 1s job sh -c "$daemon; sleep 1000" 3>&-
	as ann dlock -n job true
	as ann dlock -w 60 --restart job sh -c "cd; rm ran && exit; : >ran; $daemon; false" 3>&-
}
