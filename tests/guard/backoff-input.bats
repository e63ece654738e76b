# Tests the input that the retries of backoff(1) get from pipes and here-documents.
# shellcheck disable=SC2016 # the inner shells expand the variables
# shellcheck disable=SC2030,SC2031 # each test sets CI for itself

load lib/guard
load ../lib/terminal

setup() {
	guard_setup
	mkfifo go
}
teardown() { guard_teardown; }

# third_succeeds SCRIPT [ARGUMENT]: runs the script in each attempt; the first two attempts fail.
third_succeeds() { backoff --delay 0 -- sh -c "$1; [ \$BACKOFF_TRY = 3 ]" "${@:2}"; }

# bats test_tags=quick
@test "each attempt gets a here-document of dash or bash, also through other guards" {
	export BREAKER_STORE=$PWD/breakers
	cat >job <<-'END'
	backoff --delay 0 -- "$@" sh -c 'cat; cat <&4; [ $BACKOFF_TRY = 3 ]' <<A 4<<B
	one
	A
	two
	B
	END
	for shell in dash bash; do
		run -0 $shell job deadline 1h --
		[ "$output" = $'one\ntwo' ]
	done
	run -0 dash job breaker -N api --in-a-row 1 --open 1h --else cat --
	[ "${lines[0]}" = one ]
}

@test "a long here-document of dash is passed to the retry in full" {
	{
		echo 'backoff --delay 0 -- sh -c "cat; [ \$BACKOFF_TRY = 2 ]" <<END'
		seq 30000
		echo END
	} >job
	# On a busy machine, dash can be too slow to write the here-document, and backoff then gives
	# up.
	wait_for 60 eval 'dash job >got'
	seq 30000 | cmp - got
}

@test "a replay of piped input consumes only the lines that the attempts have read" {
	{
		third_succeeds :
		third_succeeds 'for i in $(seq $BACKOFF_TRY); do read -r x; echo "got$x"; done'
		cat
	} <<<"$(seq 5)" >got 2>&1
	[ "$(paste -sd ' ' got)" = 'got1 got2 got3 4 5' ]
}

@test "a complete process substitution, whose writer has exited, can be read again by each retry" {
	exec {fd}< <(seq 3)
	wait $!
	run -0 third_succeeds 'cat "$0"' "/dev/fd/$fd"
	[ "$output" = "$(seq 3)" ]
}

@test "an attempt that read from a still open pipe is not retried, and its error is shown" {
	local script='[ $BACKOFF_TRY != 1 ] || echo >go; cat >got; echo cause >&2; exit 7'
	run -7 third_succeeds "$script" < <(read -r _ <go; echo data)
	[[ $output == cause*'on attempt 1, and is not retried'*'use --stdin' && $(<got) == data ]]
	run -7 third_succeeds "exec <\$0; $script" <(echo data; read -r _ <go)
	[[ $output == cause*'on attempt 1, and is not retried'*'use a file' ]]
}

@test "consumed data from a pipe prevents a retry, even if it was read before backoff noticed it" {
	run -1 third_succeeds '[ $BACKOFF_TRY = 1 ] || exit 0
	    kill -STOP $PPID; echo >go; cat; kill -CONT $PPID' < <(read -r _ <go; echo data)
	[[ $output == data*'is not retried'* ]]
}

@test "there is no retry after an attempt has read from a pipe, even if the writer then exits" {
	run -7 backoff -n 2 --delay 0 --between 'echo >go; cat <&6' -- \
	    sh -c 'read -r _ && exit 7' < <(echo data; read -r _ <go) 6<&0
	[[ $output == *'on attempt 1, and is not retried'* ]]
}

@test "a pipe that ends without data, or never ends, does not prevent a retry" {
	third_succeeds '[ $BACKOFF_TRY != 1 ] || echo >go; cat' < <(read -r _ <go)
	run -0 third_succeeds 'head -n 1' < <(yes)
	[ "${lines[-1]}" = y ]
	run -0 third_succeeds 'read -r _' < <(seq 1000000)
	[[ $output == *'may get incomplete input'*--stdin* && ${#lines[@]} == 1 ]]
}

@test "a background command is retried even if the enclosing read loop drains the input pipe" {
	mkfifo ended
	cat >job <<-'END'
	in_function() { "$@" || exit; }
	{ echo first; read -r _ <go; echo second; } | {
		while read -r line; do
			[ "$line" = first ] || continue
			$1 backoff --delay 0 -- sh -c \
			    '[ $BACKOFF_TRY = 2 ] || { echo >go; read -r _ <ended; false; }' &
		done
		echo >ended
		wait $!
	}
	END
	env --default-signal bash job
	env --default-signal bash job in_function
	env --ignore-signal=INT,QUIT bash job
	run -0 bash job 'timeout 60'
	[[ $output == *'may get incomplete input'*'</dev/null' ]]
	needs_terminal
	script -qec 'bash --norc -i job' /dev/null </dev/null
}

@test "a retry is refused after piped input was consumed, also if backoff runs inside a wrapper" {
	echo '[ $BACKOFF_TRY != 1 ] || exit 1; [ $BACKOFF_TRY = 2 ] || exit 0
	    echo >go; cat >got; exit 7' >load
	export CI=true VIGIL_STORE=$PWD/runs retry='backoff --delay 0 -- sh load'
	for line in '$retry' 'timeout 60 $retry' 'vigil run job -- $retry' 'x=$($retry 2>&1)' \
	    'x=$($retry 2>&1 >out)' 'set -o pipefail; x=$($retry 2>&1 | cat)'; do
		run -7 bash -c "$line"'; status=$?; echo "$x"; exit $status' \
		    < <(read -r _ <go; echo data)
		[[ $output == *'is not retried'*'</dev/null'*--stdin* ]]
	done
}

@test "a retry prints a warning if the failed attempt has read part of a FIFO" {
	local script='[ $BACKOFF_TRY = 1 ] || exit 0
	    kill -STOP $PPID; echo a >go; read -r _ <&$0; kill -CONT $PPID'
	run -0 third_succeeds "$script" 0 <>go
	[[ $output == *'may get incomplete input: standard input'* ]]
	exec 7<>go
	run -0 third_succeeds "$script" 6 6<go
	[[ $output == *"may get incomplete input: '/dev/fd/6'"* ]]
	run -0 third_succeeds : <>go
	[ -z "$output" ]
}

@test "a retry in the background does not rewind the file of the enclosing loop" {
	seq 3 >ids
	mkfifo started
	{
		read -r _
		third_succeeds '[ $BACKOFF_TRY != 1 ] || { echo >started; read x <go; }' <&0 &
		read -r _ <started
		read -r _
		echo >go
		wait $!
		[ "$(cat)" = 3 ]
	} <ids
	[ "$({ third_succeeds 'read x; echo $x' && cat; } <ids | paste -sd ' ')" = '1 2 3' ]
}

# bats test_tags=quick
@test "in CI, a first attempt that succeeds after reading an open pipe gets one line of advice" {
	export CI=true
	# This input exceeds 1 MiB, because backoff may be able to replay a shorter input.
	run -0 --separate-stderr backoff -- wc -l < <(seq 500000)
	[[ $output == 500000 && ${#stderr_lines[@]} == 1 ]]
	[[ $stderr == "backoff: 'wc' has succeeded, but "*'use --stdin' ]]
	run -0 backoff -- sh -c 'echo >go; cat' < <(read -r _ <go; echo late)
	[[ $output == late*'use --stdin' ]]
	run -0 backoff -- wc -l <(seq 500000)
	[[ $output == 500000*'use a file' ]]
}

@test "the advice for an open pipe appears on a terminal, but not under cron" {
	run -0 env -i PATH="$PATH" sh -c 'seq 500000 | backoff -- wc -l'
	[ "$output" = 500000 ]
	terminal_start 'seq 500000 | env -i PATH="$PATH" backoff -- wc -l'
	script_ends_with 0
	terminal_close
	grep -q 'use --stdin' screen
}

@test "there is no advice if a retry would get the whole input, or if there can be no retry" {
	export CI=true
	for options in --stdin '-n 1' '--for 0' '--for 1s --fixed-delay 2s'; do
		# shellcheck disable=SC2086 # a list of words
		run -0 backoff $options -- wc -l < <(seq 500000)
		[ "$output" = 500000 ]
	done
	seq 3 >file
	exec {fd}< <(seq 3)
	wait $!
	{
		backoff -- cat <file
		backoff -- cat <&"$fd"
		backoff -- cat <<<"$(seq 3)"
		backoff -- sh -c 'echo >go; cat' < <(read -r _ <go)
		backoff -- true < <(seq 500000)
	} >/dev/null 2>err
	[ ! -s err ]
}

@test "there is no advice for a pipe that an enclosing loop reads" {
	mkfifo ended
	cat >job <<-'END'
	seq 20 | while read -r _; do backoff -- true; done
	{ echo 1; read -r _ <go; } | while read -r _; do backoff -- sh -c 'echo >go'; done
	{ echo 1; read -r _ <go; echo 2; } | {
		while read -r n; do
			[ "$n" = 1 ] || continue
			backoff -- sh -c 'echo >go; read -r _ <ended' <&0 &
		done
		echo >ended
		wait
	}
	END
	run -0 env CI=true bash job
	[ -z "$output" ]
}
