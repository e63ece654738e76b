# jlog run logs each line of output, or reports that it could not.
# shellcheck disable=SC2030,SC2031 # bats runs each test in a subshell
bats_require_minimum_version 1.5.0

load ../lib/common

setup() {
	cd "$BATS_TEST_TMPDIR" || exit
	mkfifo go
	# A command uses this to wait until jlog has written a line.
	# shellcheck disable=SC2317 # it is exported
	await() { wait_for 60 grep -qs "\"msg\":\"$1\"" "$2"; }
	export -f await wait_for
}

messages() { jq -r .msg "$@" | paste -sd ' '; }

@test "a log that is renamed, replaced or removed is opened again" {
	jlog run --file log -- bash -c 'echo a; await a log; mv log log.1
	    echo b; await b log; mv log log.2; : >log
	    echo c; await c log; rm log; echo d'
	[ "$(messages log.1)/$(messages log.2)/$(messages log)" = 'a/b/d ended' ]
}

@test "the output of a background process goes to the new log file after a rotation" {
	jlog run --file log -- sh -c '(read -r _ <go; echo late) &' 3>&-
	mv log log.1
	echo >go
	await late log
	[ "$(messages log.1)" = ended ]
}

@test "if a new log cannot be created, lines go to the old file or to standard error" {
	mkdir dir
	run -0 jlog run --file dir/log -- bash -c 'mv dir moved; echo a; await a moved/log
	    cp moved/log copy; rm moved/log; echo b; echo c'
	[ "$(messages copy)" = a ]
	[[ ${lines[0]} == 'jlog: the log goes to standard error: '*'No such file or directory' ]]
	[ "$(sed 1d <<<"$output" | messages)" = 'b c ended' ]
}

@test "a partly written line goes to standard error, and the next line to the file again" {
	(ulimit -f 1 && jlog run --file log -- bash -c 'printf "%02000d\n" 0
	    wait_for 60 test -s err; truncate -s 0 log; echo next' 2>&1) | cat >err
	[ "$(messages log)" = 'next ended' ]
	[ "$(tail -n 1 err | jq '.msg | length')" = 2000 ]
}

@test "on a full disk the log goes to standard error, or else the status is 74" {
	run -0 jlog run --file /dev/full -- seq 3
	[ "$(sed 1d <<<"$output" | messages)" = '1 2 3 ended' ]
	run -74 bash -c 'jlog run --file /dev/full -- seq 3 >/dev/full 2>&1'
}

@test "standard output is passed on unchanged if it is redirected apart from the log" {
	head -c 300000 /dev/urandom >data
	jlog run -- cat data >copy 2>log
	cmp data copy
	jlog run --file log -- cat data | cmp data -
	[ "$(jlog run -- echo row 2>log)/$(messages log)" = 'row/row ended' ]
	run -74 bash -c 'jlog run --file log -- echo row >/dev/full'
}

@test "standard output is not passed on to the log or to standard error" {
	jlog run -- echo row >log 2>&1
	# shellcheck disable=SC2094 # Both are meant to be the same file.
	jlog run --file log -- echo row >>log
	[ "$(messages log)" = 'row ended row ended' ]
	[ -z "$(jlog run --file log -- echo row 2>&1)" ]
}

@test "the command ends when the reader of its data exits, but not when that of the log does" {
	[ "$(timeout 60 jlog run --file log -- yes | head -n 1)" = y ]
	[ "$(tail -n 1 log | jq -r .msg)" = ended ]
	jlog run -- seq 100000 2>&1 >data | head -n 1
	[ "$(wc -l <data)" = 100000 ]
}

@test "a daemon does not keep the reader of standard error waiting if the log is a file" {
	timeout 60 sh -c 'jlog run --file log -- sh -c "(read -r _ <go) &" 2>&1 | cat' 3>&-
	echo >go
}

@test "jlog run reports the number of lines from a background process that it could not log" {
	mkdir dir
	jlog run --file dir/log -- sh -c '(read -r _ <go; seq 5) &' >err 2>&1 3>&-
	rm -r dir
	echo >go
	wait_for 60 grep -qx 'jlog: number of lost lines: 5' err
}

@test "jlog run exits with status 74 instead of 0 if it cannot write its log to standard error" {
	run -74 bash -c 'jlog run -- touch ran 2>/dev/full'
	[ -e ran ]
	run -3 bash -c 'jlog run -- sh -c "exit 3" 2>/dev/full'
	run -74 bash -c 'ulimit -f 0; jlog run -- echo a 2>log'
	run -0 bash -c 'jlog run -- echo a 2>&-'
	run -0 bash -c 'exec 4<>go; timeout 60 jlog run -- echo a 2<go'
}

@test "long lines of several writers in one pipe stay whole" {
	local letter long
	long=$(printf '%020000d' 0)
	{
		for letter in a b c; do
			yes "${long//0/$letter}" | head -n 100 | jlog run -- cat &
		done
		for _ in {1..10}; do jlog info "$long" && jlog info short || false; done
		wait
	} 2>&1 | dd bs=512 status=none >log
	jq -r '"\(.msg[:1])\(.msg | length)"' log | sort | uniq -c >counts
	[ "$(xargs <counts)" = '10 020000 100 a20000 100 b20000 100 c20000 3 e5 10 s5' ]
}

@test "the lines of an inner jlog keep their level and fields" {
	local script='jlog error "it \"failed\"" job=inner n=1; jlog info data 2>&1'
	jlog run job=outer site=x --file log -- sh -c "$script"
	jq -se 'map(select(.stream == "stderr") | [.level, .msg, .job, .site, .n]) ==
	    [["error", "it \"failed\"", "inner", "x", "1"]]' log
	jq -se 'map(select(.stream == "stdout").msg | fromjson.msg) == ["data"]' log
	SHOAL_LOG=error jlog run -- sh -c "$script" 2>&1 | jq -se 'map(.level) == ["error"]'
	SHOAL_LOG_FORMAT=logfmt jlog run -- sh -c "$script" 2>&1 |
	    grep -q '^ts=[^ ]* level=error msg="it \\"failed\\"" .* n=1 stream=stderr$'
	SHOAL_LOG_FORMAT=human jlog run -- sh -c "$script" 2>&1 |
	    grep -q '^[0-9:.]* error it "failed" job=inner n=1 stream=stderr$'
}

@test "SHOAL_LOG=warn shows the standard error of a command only if it fails" {
	export SHOAL_LOG=warn
	[ -z "$(jlog run -- sh -c 'echo out; echo why >&2' 2>&1)" ]
	run -3 jlog run -- sh -c 'echo out; echo why >&2; exit 3'
	[ "$(messages <<<"$output")" = 'why ended' ]
	run -3 jlog run --file log -- sh -c 'seq 20000 >&2; exit 3'
	jq -se '.[0].lines > 0 and .[0].lines + length - 2 == 20000 and .[-2].msg == "20000"' log
}

@test "a bad field or variable does not keep the command from running" {
	run -3 env SHOAL_LOG=loud SHOAL_LOG_FORMAT=xml jlog run --file log \
	    status=1 'a b=1' x=1 x=2 -- sh -c 'exit 3'
	[ "${#lines[@]}" = 5 ]
	jq -e '.status == 3 and .x == "1"' log
	run -3 jlog run --journal="$(printf '%0200d' 0)" -- sh -c 'exit 3'
	[[ ${lines[0]} == 'jlog: the log goes to standard error: '* ]]
}

@test "a partly written line does not corrupt the line of the next process" {
	(ulimit -f 1 && jlog run --file log -- seq 100 2>&1) | grep 'standard error'
	jlog info after --file log
	[ "$(tail -n 1 log | jq -r .msg)" = after ]
}
