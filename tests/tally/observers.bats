# Neither a bad argument nor a stalled log stops the command of jlog run, span run or tally time.
bats_require_minimum_version 1.5.0

load ../lib/common

setup() {
	cd "$BATS_TEST_TMPDIR" || exit
	export SPAN_STORE=$PWD/traces TALLY_STORE=$PWD/counts
}
teardown() { [ -z "${journal-}" ] || stop "$journal"; }

# warns TEXT WORD...: the wrapper WORD... still runs its command, and prints a warning with TEXT.
warns() {
	run -3 "${@:2}" -- sh -c 'exit 3'
	[[ $output == *"$1"* ]]
}

stalled_journal() {
	perl -MSocket -e 'socket(S, PF_UNIX, SOCK_DGRAM, 0);
	    bind(S, sockaddr_un("sock")); sleep' 3>&- &
	journal=$!
	wait_for 60 test -S sock
}

# shellcheck disable=SC2088 # the tilde is meant literally
@test "invalid values cause warnings, and unknown options are usage errors" {
	warns 'is ignored' jlog run foo
	warns 'is ignored' jlog run ''
	warns "'~'" jlog run --file '~/x'
	warns "'~'" span run x -s '~/a'
	warns "'~'" tally time x_seconds -s '~/a'
	warns 'not recorded' tally time x_seconds --buckets ''
	warns 'not recorded' tally time x_seconds --buckets 5,1
	warns 'not recorded' tally time x_seconds 5
	run -1 compgen -G 'counts/x_seconds*'
	warns "'~'" tally time y_seconds --textfile '~/a'
	warns --about tally time y_seconds --about $'\xff'
	tally show | grep -x 'y_seconds_count 2'
	run -64 tally time x_seconds --nosuch -- true
	run -64 tally observe x_seconds 1 --buckets 5,1
	run -78 jlog info a --file '~/x'
}

@test "a store whose name ends in a carriage return is not created" {
	SPAN_STORE=$'a\r' warns 'carriage return' span run x
	TALLY_STORE=$'a\r' warns 'carriage return' tally time x_seconds
	[ ! -e $'a\r' ]
}

@test "jlog run drops lines and reports their number if journald or a FIFO stops reading" {
	stalled_journal
	mkfifo stalled unread
	exec 7<>stalled
	timeout -s KILL 60 jlog run --journal=sock -- seq 20000 2>journal.err 3>&- &
	first=$!
	timeout -s KILL 60 jlog run --file stalled -- seq 20000 2>fifo.err 3>&- &
	second=$!
	warns 'has no reader' timeout -s KILL 60 jlog run --file unread
	wait "$first"
	wait "$second"
	grep -q 'number of lost lines' journal.err
	grep -q 'number of lost lines' fifo.err
}

@test "TERM is forwarded while the reader of the log is stalled" {
	stalled_journal
	# The sleeping reader holds an unnamed pipe, for which only a signal ends the wait.
	exec 7> >(exec tail --pid="$journal" -f /dev/null 3>&-)
	for target in --journal=sock --file=/dev/fd/7; do
		# shellcheck disable=SC2016 # for the inner shell
		run -7 timeout -s KILL 60 jlog run "$target" -- \
		    sh -c 'trap "exit 7" TERM; seq 10000; kill $PPID; while :; do echo more; done'
		[[ $output == *'lines of the log are lost'* ]]
	done
}
