# Tests behavior that all wrappers share and that transparency-*.bats does not cover.
# shellcheck disable=SC2317 # with_enough_time calls the scenarios

load lib/compare

setup() {
	cd "$BATS_TEST_TMPDIR" || return
	local tool
	for tool in DLOCK BACKOFF BREAKER RATELIMIT DCACHE VIGIL SPAN TALLY SAGARUN EVLOG; do
		export "${tool}_STORE=$PWD/store-$tool"
	done
	PATH=$BATS_TEST_DIRNAME/bin:$PATH
	mkfifo release
}
teardown() { stop_started; }

has_command() { "$@" --help 2>/dev/null | sed '/^$/q' | grep -qE ' \[?(COMMAND|CMD|DECIDE) \[ARG'; }

# commands_that_run_commands: prints TOOL or TOOL-VERB for each usage line that ends in a command.
commands_that_run_commands() {
	local path verb verbs
	for path in "$(dirname "$(command -v dlock)")"/*; do
		verbs=$("$path" --help | sed -n '/^Verbs:/,/^$/s/^  \([a-z-]\{1,\}\).*/\1/p')
		! has_command "$path" || echo "${path##*/}"
		for verb in $verbs; do
			! has_command "$path" "$verb" || echo "${path##*/}-$verb"
		done
	done
}

@test "every tool that wraps a command is covered by the transparency tests" {
	# These verbs give their command its input and read its replies; see the tests below.
	local workers='evlog-consume evlog-handle evlog-project evlog-test raftctl-watch' name
	# dcache why and forget only look up the key of their command.  The command of a job is not
	# wrapped either: it runs later, as a step, without the caller's input or terminal.  The
	# same holds for a registered undo.
	commands_that_run_commands |
	    grep -Evx 'dcache-(why|forget)|sagarun-(submit|work|on-rollback)' >found
	[ "$(wc -l <found)" -ge 15 ]
	while read -r name; do
		[[ " ${!wrappers[*]} $workers " == *" $name "* ]] ||
		    { echo "missing: $name" && false; }
	done <found
}

@test "each allowed difference from an unwrapped command names real tests, and is in a man page" {
	local cases page sentence name
	while IFS='|' read -r _ _ cases page sentence; do
		for name in $cases; do grep -q "^@test \"$name: " "$BATS_TEST_DIRNAME"/*.bats; done
		tr '\n' ' ' <"$BATS_TEST_DIRNAME/../../man/${page//[$'\t ']/}" |
		    grep -qF -- "${sentence# }" || { echo "not in $page: $sentence" && false; }
	done < <(table_rows)
}

# stop_with_cont COMMAND...: sends TERM and CONT while the wrapper is stopped, as timeout(1) can.
stop_with_cont() {
	rm -f ready starts
	"$@" catch TERM >/dev/null 3>&- &
	local pid=$!
	started $pid
	wait_for 60 test -e ready
	kill -STOP $pid
	wait_for 60 grep -q '^State:.T' "/proc/$pid/status"
	kill -TERM $pid
	kill -CONT $pid
	wait_for 60 gone $pid
	[ "$(<starts)" = started ]
}

@test "TERM followed by CONT stops a suspended wrapper without a retry or a recorded failure" {
	stop_with_cont backoff --delay 0 --
	stop_with_cont dlock --restart job
	stop_with_cont breaker -N api --in-a-row 1 --
	breaker check api
	stop_with_cont dlock --once=3650d slot
	[ "$(dlock --once=3650d slot echo again)" = again ]
}

@test "1 GB of output needs less than 20 MB of memory" {
	local name size=1000000000
	[ -z "${SHOAL_SAN-}" ] || skip 'by design: a sanitizer needs more memory'
	[ -n "${SOAK-}" ] || size=100000000
	# After writing everything, the command reads the peak memory use of its parent.
	# shellcheck disable=SC2016 # the inner shell expands them
	for name in backoff dcache-run vigil-run jlog-run; do
		${wrappers[$name]} sh -c 'yes "$(printf %0999d 0)" | head -c $0
		    awk "/^VmHWM/ { print \$2 }" /proc/$PPID/status >peak' $size 2>&1 | wc -c >count
		[ "$(<count)" -ge $size ]
		[ "$(<peak)" -lt 19500 ]
	done
}

@test "backoff passes output through and does not retry if it cannot buffer the output" {
	TMPDIR=/nonexistent exits_with 3 backoff --delay 0 -- sh -c 'seq 900000; exit 3' >out 2>err
	cmp out <(seq 900000)
	grep -q "is not retried, because its output could not be kept: .*'/nonexistent'" err
	(ulimit -f 1000 && backoff -- seq 900000) | cmp - <(seq 900000)
}

@test "backoff --on-output searches output that consists of NUL bytes" {
	[ "$(timeout -s KILL 20 backoff -n 2 --delay 0 --on-output x -- \
	    sh -c 'echo >>starts; head -c 100000000 /dev/zero; echo x; exit 1' | wc -c)" -gt 0 ]
	[ "$(wc -l <starts)" -eq 2 ]
}

@test "backoff shows the error of the last attempt that ran if ratelimit refuses the retries" {
	run -75 backoff --for 1m --delay 0 -- ratelimit -N api -w 0 1/h -- \
	    sh -c 'echo cause >&2; exit 7'
	[[ $output == cause*'was not run'* ]]
}

@test "a command can write while it cleans up after its wrapper was killed" {
	local name
	for name in backoff dcache-run vigil-run jlog-run; do
		rm -f ready cleaned
		${wrappers[$name]} sh -c 'trap "seq 50000 && touch cleaned; exit" TERM
		    echo $PPID >pid; touch ready; sleep 60 & wait' 2>&1 3>&- | cat >/dev/null 3>&- &
		wait_for 60 test -e ready
		kill -9 "$(<pid)"
		wait_for 20 test -e cleaned
	done
}

@test "a command gets one TERM when a deadline ends it through another wrapper" {
	needs perl
	local name pids=()
	cat >count <<-'END'
	$SIG{TERM} = sub { $n++ };
	select undef, undef, undef, 0.01 until $n;
	select undef, undef, undef, 0.01 for 1 .. 30;
	print "got $n\n";
	END
	for name in dlock backoff vigil-run; do
		# shellcheck disable=SC2086 # several words
		setsid -w deadline -k 60 4 -- env ${wrappers[$name]} perl count >"$name" 2>&1 3>&- &
		pids+=($!)
	done
	wait "${pids[@]}" || :
	[ "$(cat dlock backoff vigil-run | grep -cx 'got 1')" -eq 3 ]
}

@test "backoff prints its buffered output when it gets TERM" {
	backoff -- sh -c 'trap "" TERM; echo held; touch ready; read -r _ <release' >out 3>&- &
	started $!
	wait_for 60 test -e ready
	kill $!
	wait_for 60 grep -qx held out
	echo >release
}

@test "breaker --else-last does not wait for the reader of a FIFO" {
	run -0 timeout -s KILL 60 breaker -N api --else-last release -- echo ran
	[[ $output == ran*"'release' is a pipe"* ]]
}

@test "dlock reports a file size limit that keeps it from taking the lock" {
	run -74 bash -c 'ulimit -f 0; dlock job echo ran'
	[[ $output == *'File too large'* ]]
}

@test "backoff rewinds an input file on a descriptor other than stdin before a retry" {
	seq 5 >in
	# shellcheck disable=SC2016 # the inner shell expands it
	backoff --delay 0 -- sh -c 'cat <&5 >copy; [ $BACKOFF_TRY = 2 ]' 5<in
	cmp in copy
}

@test "sagarun prints the output of a step that times out" {
	scenario() {
		run ! sagarun run "job$limit" -- sagarun step job --timeout "$limit" --retry 1 -- \
		    sh -c 'echo volume-$((6 * 7)); : >printed; exec sleep 60'
	}
	with_enough_time 500 scenario test -e printed
	[[ $output == *volume-42* ]]
}

@test "backoff drops the late output of a failed attempt" {
	# shellcheck disable=SC2016 # the inner shell expands it
	backoff --delay 0 -- sh -c '[ $BACKOFF_TRY = 2 ] ||
	    { start-daemon setsid sh -c "exec \$0 2>/dev/null"; exit 1; }
	    echo ok' 3>&- | cat >out
	echo >release
	[ "$(<out)" = ok ]
}

@test "a deadline is enforced while a guard is blocked on its input or output" {
	exec 6<>release
	exits_with 124 deadline 0.2 -- backoff --stdin -- touch ran <release
	[ ! -e ran ]
	exits_with 124 deadline 0.5 -- backoff -- seq 100000 >release 2>&1 6<&- 3>&-
	exits_with 124 deadline 0.5 -- breaker -N a --else-last last -- seq 100000 \
	    >release 6<&- 3>&-
	exec 6<&-
}

@test "a command that writes much while it cleans up is not blocked by its wrapper" {
	scenario() {
		run -124 vigil run job --timeout "$limit" -- \
		    sh -c 'trap "seq 100000; exit" TERM; sleep 60 & : >trapped; wait'
	}
	with_enough_time 500 scenario test -e trapped
	[ "${lines[-1]}" = 100000 ]
}

@test "a command whose output pipe is closed early is neither retried nor counted as a failure" {
	backoff --all-output --delay 0 -- breaker -N api --in-a-row 1 -- \
	    sh -c 'echo >>starts; exec seq 300000' | head -n 1
	[ "$(wc -l <starts)" -eq 1 ]
	breaker check api
}

@test "deadline ends daemons, unless --keep-daemons is given" {
	# shellcheck disable=SC2016 # the inner shell expands it
	local script='setsid sh -c "echo \$\$ >$0; exec sleep 600" >/dev/null 2>&1 3>&- &
	    until [ -s $0 ]; do sleep 0.01; done; : >$0.seen; sleep 600'
	keep() {
		rm -f kept
		exits_with 124 deadline --keep-daemons "$limit" -- sh -c "$script" kept
		[[ ! -s kept ]] || started "$(<kept)"
	}
	with_enough_time 500 keep test -e kept.seen
	wait_for 60 grep -q '^State:.S' "/proc/$(<kept)/status"
	end() {
		rm -f ended
		exits_with 124 deadline "$limit" -- sh -c "$script" ended
	}
	with_enough_time 500 end test -e ended.seen
	run ! grep -q '^State:.[^Z]' "/proc/$(<ended)/status"
}

@test "as process 1, a wrapper that is still waiting is ended by TERM" {
	needs_pid_namespace
	bulkhead -N one -j 1 -- catch 3>&- &
	started $!
	wait_for 60 test -e ready
	unshare -pf --mount-proc bulkhead -N one -j 1 -- touch ran 3>&- &
	local pid=$!
	waits() { bulkhead status one | grep -q '1 waiting'; }
	wait_for 60 waits
	kill "$(pgrep -P $pid)"
	exits_with 143 wait $pid
	[ ! -e ran ]
}

@test "jlog and tally run the command even if they cannot record it" {
	run -0 jlog run --file no/such/log -- echo ran
	[[ $output == *'the log goes to standard error'*'"msg":"ran"'* ]]
	run -0 jlog run --journal=no-journal -- echo ran
	[[ $output == *'"msg":"ran"'* ]]
	touch file
	run -0 tally -s file/x time job_seconds -- echo ran
	[[ $output == ran*'the duration is not recorded'* ]]
}

@test "jlog run cuts a long line between characters" {
	jlog run -- printf "a%s\n" "$(printf '\303\251%.0s' {1..20000})" 2>log
	[ "$(jq -j 'select(.stream).msg' log | wc -c)" -eq 40001 ]
}

@test "a pipeline or shell function as the command gives status 127 and advice to use a shell" {
	run -127 backoff -- 'a | b'
	[[ $output == *'with sh -c' ]]
	# shellcheck disable=SC2317 # it is exported
	greet() { :; }
	export -f greet
	run -127 dlock job greet
	[[ $output == *'with bash -c' ]]
}

@test "evlog handle and consume keep output that their command's children write after it exits" {
	# shellcheck disable=SC2016 # it is a variable of jq
	echo 'def init: 0; def evolve($e): . + 1;' >state.jq
	evlog handle order -e state.jq -- \
	    bash -c 'exec > >(sleep 0.1; cat); echo "{\"type\":\"placed\"}"' >/dev/null
	[ "$(evlog read order | jq -r .type)" = placed ]
	evlog consume reader order -- start-daemon >out 2>err 3>&-
	echo >release
	wait_for 60 grep -qx 'late error' err
}

@test "a wrapper in a pipe names the background process that keeps the pipe open" {
	local name
	for name in backoff dcache-run jlog-run; do
		${wrappers[$name]} sh -c 'cat release &' 2>"$name.err" 3>&- | cat >out 3>&- &
		wait_for 60 grep -q 'has to wait for process [0-9]* (' "$name.err"
		echo late >release
		wait $!
		[ "$(<out)" = late ]
	done
}

@test "a failed write of a daemon's output is reported" {
	mkfifo go
	backoff -- sh -c '(read -r _ <go; echo late) &' >/dev/full 2>err 3>&-
	echo >go
	wait_for 60 grep -q '^backoff: later output of the command is lost: .*No space left' err
}
