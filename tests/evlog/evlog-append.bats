# Tests evlog init and append: commits, receipts, versions, ids and invalid input.

load lib/evlog

setup() { evlog_setup; }
teardown() { evlog_teardown; }

# --- the store ---

# bats test_tags=quick
@test "the first append creates the store and reports that once" {
	run -0 --separate-stderr evlog append a -t T <<<1
	[[ $stderr == "evlog: created store '$EVLOG_STORE'" ]]
	[ ${#lines[@]} -eq 1 ]
	run -0 --separate-stderr evlog append a -t T <<<2
	[ -z "$stderr" ]
}

# bats test_tags=quick
@test "a store is private to its owner: modes 0700 and 0600" {
	(umask 000 && evlog append a -q -t T <<<1)
	[ "$(find s -type d -printf '%m\n' | sort -u)" = 700 ]
	[ "$(find s -type f -printf '%m\n' | sort -u | xargs)" = '1600 600' ]
}

# bats test_tags=quick
@test "init --shared makes a store for its group: 2770 and 0660, whatever the umask" {
	(umask 077 && evlog init --shared s && evlog append a -q -t T <<<1)
	[ "$(find s -type d -printf '%m\n' | sort -u)" = 2770 ]
	[ "$(find s -type f -printf '%m\n' | sort -u | xargs)" = '1660 660' ]
}

# bats test_tags=quick
@test "recreated directories of a shared store are accessible to its group, whatever the umask" {
	evlog init --shared s
	rmdir s/lost
	rm -r s/index
	(umask 077 && evlog append a -q -t T <<<1)
	[ "$(find s -type d -printf '%m\n' | sort -u)" = 2770 ]
	[ "$(find s -type f -printf '%m\n' | sort -u | xargs)" = '1660 660' ]
}

# bats test_tags=quick
@test "init makes an empty store and is silent" {
	run -0 --separate-stderr evlog init there
	[ -z "$output$stderr" ]
	[ "$(evlog -s there head)" = 00000000000000000000 ]
	evlog init
	[ "$(evlog head)" = 00000000000000000000 ]
}

# bats test_tags=quick
@test "init of an existing store exits 73 and changes nothing" {
	evlog init
	evlog append a -q -t T <<<1
	evlog consume c -- cat >/dev/null # creates a file that a new store lacks
	run -73 --separate-stderr evlog init
	[[ $stderr == "evlog: "*"'$EVLOG_STORE': there is a store already" ]]
	[ "$(numbers a)" = 1 ]
}

# bats test_tags=quick
@test "append fails and creates nothing if the parent directory of the store is missing" {
	run --separate-stderr evlog -s not/there append a -t T <<<1
	[ "$status" -eq 66 ] || [ "$status" -eq 73 ] || [ "$status" -eq 74 ]
	[[ $stderr == "evlog: "* ]]
	[ ! -e not ]
}

# bats test_tags=quick
@test "the default store is created with its parent directories" {
	unset EVLOG_STORE STATE_DIRECTORY
	export XDG_STATE_HOME=$BATS_TEST_TMPDIR/deep/state
	[ "$(id -u)" -ne 0 ] || export STATE_DIRECTORY=$XDG_STATE_HOME/shoal/evlog
	run -0 --separate-stderr evlog append a -t T <<<1
	[[ $stderr == "evlog: created store '$BATS_TEST_TMPDIR/deep/"* ]]
	[ "$(numbers a)" = 1 ]
}

# bats test_tags=quick
@test "a store is named by a path, by file:DIR, by -s before or after the verb, or by EVLOG_STORE" {
	evlog append a -q -t T <<<1
	[ "$(evlog version a)" = 0 ]
	unset EVLOG_STORE
	[ "$(evlog -s s version a)" = 0 ]
	[ "$(evlog version a -s "file:$PWD/s")" = 0 ]
	[ "$(evlog version --store=s a)" = 0 ]
	[ "$(EVLOG_STORE=file:s evlog version a)" = 0 ]
}

@test "an unsupported store type exits 78, and the error names the supported type" {
	for url in http://127.0.0.1:8500 redis://h etcd://h; do
		run -78 --separate-stderr evlog -s "$url" append a -t T <<<1
		[[ $stderr == "evlog: "*"file:"* ]]
	done
	[ ! -e s ]
}

@test "any number of processes append and read at the same time" {
	evlog init
	for w in 1 2 3 4 5 6 7 8; do
		events "$w"001 "$w"050 | evlog append --each "stream-$((w % 3))" >"receipts.$w" &
		started $!
	done
	for ((i = 0; i < 20; i++)); do
		assert_dense
	done
	for pid in "${children[@]}"; do
		wait "$pid"
	done
	[ "$(receipts_sum receipts.*)" -eq 400 ]
	[ "$(evlog read --all | jq -r .id | sort -u | wc -l)" -eq 400 ]
	assert_dense
	evlog verify --deep
}

@test "the log is text with one line per event, which grep and cut can read" {
	evlog append order-42 -q <<-'END'
	{"type":"OrderPlaced","data":{"total":30}}
	{"type":"Paid","data":"by card"}
	END
	[ "$(cut -c104- s/log/*.evl | grep '^order-42 ' | cut -d' ' -f2,5-)" = \
	    'OrderPlaced {"total":30}'$'\n''Paid "by card"' ]
}

@test "an event's line in the log file has the columns that evlog-format(5) documents" {
	local frame columns uuid
	printf '%s\n' 1 2 3 | evlog append a -q -t T -m k='b c' --commit 3
	frame=$(grep -a ' a T ' s/log/*.evl | sed -n 3p)
	columns="^[0-9a-f]{8} E-\. $(printf %08x $((${#frame} + 1))) [0-9a-f]{8} 000002 "
	columns+="000000000003 00000002 000000000002 000000000001 [0-9a-f]{16} a T [^ ]+ "
	[[ $frame =~ $columns ]]
	[[ $frame == *' {"k":"b\u0020c"} 3' ]]
	[[ $(grep -a ' a T ' s/log/*.evl | sed -n 1p) == *" E-+ "* ]]
	uuid=$(sed -n 's/^uuid //p' s/FORMAT)
	[[ $(head -n 1 s/log/*.evl) == "#evlog1 $uuid base=0000000000000001 "* ]]
	[ "$(head -n 1 s/log/*.evl | wc -c)" -eq 192 ]
	[ "$(head -n 1 s/FORMAT)" = "evlog 1" ]
}

# --- input ---

@test "append accepts lines that are CloudEvents or objects with a type and data" {
	printf '%s\n' '{"type":"A","data":{"n":1}}' '{"data":[1,2],"type":"B"}' '{"type":"C"}' \
	    '{"specversion":"1.0","id":"x","source":"/here","type":"D","data":null}' |
	    evlog append a -q
	[ "$(evlog read a | jq -r .type | paste -sd ' ')" = "A B C D" ]
	[ "$(evlog read a | jq -c .data)" = '{"n":1}'$'\n''[1,2]'$'\n'null$'\n'null ]
}

@test "with -t each line is the data alone, any JSON value" {
	printf '%s\n' '{"type":"not this"}' '[1, 2]' '"text"' -1.5e3 true null |
	    evlog append a -q -t T
	[ "$(evlog read a | jq -r .type | sort -u)" = T ]
	[ "$(evlog read a -o data | paste -sd ' ')" = \
	    '{"type":"not this"} [1,2] "text" -1.5e3 true null' ]
}

@test "numbers and the order of keys stay as they were typed" {
	local data='{"z":1.10,"a":123456789012345678901234567890,"m":1E400,"b":{"y":-0.0,"x":[]}}'
	evlog append a -q -t T <<<"$data"
	[ "$(evlog read a -o data)" = "$data" ]
	[[ $(evlog read a) == *",\"data\":$data}" ]]
}

@test "a CloudEvent keeps id, time, type, source, data and extensions" {
	jq -nc '{specversion: "1.0", id: "i-1", source: "urn:x", type: "T",
	    time: "2020-02-03T04:05:06.789Z", shade: "dark blue", count: 3, ok: true,
	    data: {n: 1}}' >x
	evlog append a -q x
	[ "$(evlog read a | jq -S 'del(.subject, .sequence, .streamversion, .recordedtime)')" = \
	    "$(jq -S . x)" ]
}

@test "subject, sequence and streamversion are set by the store" {
	evlog append b -q -t T <<<0
	evlog append a -q <<<'{"type":"T","subject":"other","sequence":"7","streamversion":"9"}'
	[ "$(evlog read a | jq -c '[.subject, .sequence, .streamversion]')" = \
	    '["a","00000000000000000002","0"]' ]
	run -1 evlog read other
}

@test "a missing id, time and source are filled in" {
	evlog append a -q -t T <<<1
	evlog read a | jq -e --arg source "/evlog/$store_name" '
	    .specversion == "1.0" and .source == $source and
	    (.id | test("^[0-9a-f]{8}-[0-9a-f]{4}-7[0-9a-f]{3}-[89ab][0-9a-f]{3}-[0-9a-f]{12}$"))
	    and
	    (.time | test("^20[0-9-]*T[0-9:]*[.][0-9]{6}Z$")) and has("recordedtime") == false'
}

@test "an event with its own time also has the time when the store recorded it" {
	evlog append a -q <<<'{"type":"T","time":"2001-01-01T00:00:00Z"}'
	evlog read a | jq -e '.time == "2001-01-01T00:00:00Z" and .recordedtime > "2020"'
}

@test "an event is printed with its keys in a fixed order" {
	EVLOG_CORRELATION=c EVLOG_CAUSATION=d evlog append order-42 -q -t T <<<'{"a":1}'
	local want="specversion id source type subject time sequence streamversion"
	[ "$(evlog read order-42 | jq -r 'keys_unsorted | join(" ")')" = \
	    "$want correlationid causationid data" ]
}

@test "--raw takes any bytes as one event" {
	head -c 3000 /dev/urandom >bytes
	evlog append a --raw -t Blob bytes
	evlog get a@0 -o raw | cmp - bytes
	[ "$(evlog get a@0 | jq -r .data_base64 | base64 -d | sha256sum)" = "$(sha256sum <bytes)" ]
	printf '' | evlog append a --raw -t Blob
	[ "$(evlog version a)" = 1 ]
}

@test "several files are read one after another, - is stdin" {
	data 1 2 >x
	data 5 6 >y
	data 3 4 | evlog append a -q -t T x - y
	[ "$(numbers a)" = "1 2 3 4 5 6" ]
}

@test "a missing input file exits with status 66" {
	run -66 --separate-stderr evlog append a -t T missing
	[[ $stderr == *"evlog: "*"'missing'"* ]]
}

@test "the last line needs no newline" {
	printf '1\n2' | evlog append a -q -t T
	[ "$(numbers a)" = "1 2" ]
}

@test "empty input prints no receipt and exits with status 0" {
	run -0 evlog append a -t T --atomic </dev/null
	[ "$(grep -c stream <<<"$output")" -eq 0 ]
	run -0 --separate-stderr evlog append a -t T </dev/null
	[ -z "$output" ]
}

@test "-x and --check apply to empty input too" {
	evlog append -q a -t T <<<1
	run -0 evlog append a -t T -x 0 </dev/null
	[ -z "$output" ]
	run -0 evlog append b -t T -x none </dev/null
	run -10 evlog append a -t T -x 5 </dev/null
	[ "$output" = '{"stream":"a","expected":"5","actual":"0"}' ]
	run -10 evlog append --batch --check a=none </dev/null
	evlog rm -q --hard a
	run -12 evlog append a -t T -x 1 </dev/null
}

# --- commits and receipts ---

# receipt STREAM FIRST LAST SEQUENCE COUNTS [DUPLICATE]: prints the expected receipt as JSON.
receipt() {
	printf '{"stream":"%s","first":"%s","last":"%s","sequence":"%020d",%s,' "${@:1:5}"
	printf '"duplicate":%s,"durable":true}\n' "${6-false}"
}

@test "the receipt contains stream, versions, sequence, count, duplicate and durable" {
	evlog append b -q -t T <<<0
	data 1 3 >x
	run -0 evlog append a -t T x
	[ "$output" = "$(receipt a 0 2 4 '"count":3')" ]
}

@test "-q prints no receipt" {
	evlog init
	run -0 --separate-stderr evlog append a -q -t T <<<1
	[ -z "$output$stderr" ]
}

@test "append prints one receipt line for each stream of a commit" {
	run -0 --separate-stderr evlog append --batch <<-'END'
	{"stream":"b","type":"T"}
	{"stream":"a","type":"T"}
	{"stream":"b","type":"T"}
	END
	[ "$(jq -r '[.stream, .first, .last, .sequence, .count] | join(" ")' <<<"$output")" = \
	    "b 0 1 00000000000000000003 2"$'\n'"a 0 0 00000000000000000002 1" ]
}

@test "append prints its receipt only after fdatasync has returned" {
	can_trace
	evlog init
	strace -f -o trace -e trace=fdatasync,write,pwrite64 evlog append a -t T <<<1 >receipt ||
	    skip "by design: tracing is not permitted here"
	awk '/pwrite64\(.* E-\. / { wrote = NR } /fdatasync\(.* = 0$/ { synced = NR }
	    /write\(1, / { printed = NR }
	    END { exit !(wrote && wrote < synced && synced < printed) }' trace
}

@test "each line from a slow pipe is committed immediately" {
	mkfifo pipe
	evlog append a -t T <pipe >receipts 2>/dev/null 3>&- &
	started $!
	exec 9>pipe
	for n in 1 2 3; do
		echo "$n" >&9
		wait_for 20 has_lines "$n" receipts
		[ "$(evlog version a)" = $((n - 1)) ]
	done
	exec 9>&-
	wait "${children[0]}"
	[ "$(lines_in receipts)" -eq 3 ]
}

@test "input from a fast pipe is committed in batches of at most 1000 lines" {
	data 1 10000 >x
	evlog append a -t T x >receipts 2>/dev/null
	[ "$(jq -s 'map(.count) | add' receipts)" -eq 10000 ]
	[ "$(jq -s 'map(.count) | max' receipts)" -eq 1000 ]
	[ "$(lines_in receipts)" -eq 10 ]
	[ "$(evlog head)" = 00000000000000010000 ]
}

@test "append commits after at most 1 MiB of input" {
	long=$(printf 'x%.0s' {1..1000})
	yes "\"$long\"" | head -n 3000 >x
	evlog append a -t T --commit 50000 x >receipts 2>/dev/null
	[ "$(receipts_sum receipts)" -eq 3000 ]
	[ "$(jq -s 'map(.count) | max <= 1048' receipts)" = true ]
}

@test "--commit N commits after N lines, --each after each one" {
	data 1 25 >x
	evlog append a -t T --commit 10 x >receipts 2>/dev/null
	[ "$(jq -c .count receipts | paste -sd ' ')" = "10 10 5" ]
	[ "$(evlog append a -t T --each x | jq -c .count | sort -u)" = 1 ]
	[ "$(evlog version a)" = 49 ]
}

@test "--atomic makes the whole input one commit" {
	run -0 --separate-stderr evlog append a -t T --atomic < <(data 1 3000)
	[ "$(jq -c '[.first, .last, .count]' <<<"$output")" = '["0","2999",3000]' ]
	! on_postgres || return 0
	[ "$(cut -c 12 s/log/*.evl | grep -c '[+]')" -eq 2999 ]
	[ "$(tail -n 1 s/log/*.evl | cut -c 12)" = . ]
}

@test "--atomic writes nothing when one line is bad" {
	evlog append a -q -t T <<<0
	run -65 --separate-stderr evlog append a -t T --atomic < <(data 1 50; echo '{'; data 51 60)
	[[ -z $output && $stderr == "evlog: line 51: "* ]]
	[ "$(numbers a)" = 0 ]
}

@test "--atomic accepts 65,536 events; with one more it exits 65 and writes nothing" {
	seq 65537 >x
	run -65 --separate-stderr evlog append a -t T --atomic x
	[[ -z $output && $stderr == *"evlog: "*65536* ]]
	run -1 evlog read a
	head -n 65536 x | evlog append a -q -t T --atomic
	[ "$(evlog version a)" = 65535 ]
}

@test "--atomic with more than 16 MiB exits 65 and writes nothing" {
	{ printf '"'; head -c 1000000 /dev/zero | tr '\0' x; echo '"'; } >line
	for i in {1..17}; do cat line; done >x
	run -65 --separate-stderr evlog append a -t T --atomic x
	[[ -z $output && $stderr == *"evlog: "* ]]
	run -1 evlog read a
	head -n 16 x | evlog append a -q -t T --atomic
	[ "$(evlog version a)" = 15 ]
}

@test "-x implies --atomic" {
	evlog init
	run -65 --separate-stderr evlog append a -t T -x none < <(data 1 1500; echo bad)
	[[ -z $output && $stderr == "evlog: line 1501: "* ]]
	run -1 evlog read a
	run -0 evlog append a -t T -x none < <(data 1 1500)
	[ "$(jq .count <<<"$output")" = 1500 ]
}

@test "--atomic commits the input of a slow pipe only at EOF" {
	mkfifo pipe
	evlog init
	evlog append a -t T --atomic <pipe >receipts 3>&- &
	started $!
	exec 9>pipe
	data 1 5 >&9
	evlog append b -q -t T <<<1
	[ "$(evlog version a)" = none ]
	exec 9>&-
	wait "${children[0]}"
	[ "$(jq -c .count receipts)" = 5 ]
}

@test "SIGTERM commits the lines that were read, prints their receipt and exits 143" {
	for signal in TERM:143 INT:130 HUP:129; do
		remove_store
		rm -f receipts
		mkfifo "pipe.$signal"
		# A background job of a script ignores SIGINT; env restores it.
		env --default-signal=INT evlog append a -t T <"pipe.$signal" >receipts \
		    2>/dev/null 3>&- &
		exec 9>"pipe.$signal"
		printf '1\n2\n{"half' >&9
		wait_for 20 has_lines 1 receipts
		kill -s "${signal%:*}" $!
		exits_with "${signal#*:}" wait $!
		exec 9>&-
		[ "$(numbers a)" = "1 2" ]
		[ "$(receipts_sum receipts)" -eq 2 ]
	done
}

@test "append acknowledges every written event when SIGTERM interrupts endless input" {
	evlog init
	endless | evlog append a -t T >receipts 3>&- &
	wait_for 20 has_lines 3 receipts
	kill $!
	exits_with 143 wait $!
	[ "$(receipts_sum receipts)" -eq $(($(evlog version a) + 1)) ]
	assert_dense
}

@test "SIGTERM writes nothing with --atomic, -x, -i, --batch and --raw" {
	evlog init
	for options in --atomic "-x none" "-i one" --raw --batch; do
		rm -f pipe
		mkfifo pipe
		[ "$options" = --batch ] || options="a -t T $options"
		# shellcheck disable=SC2086 # The options must be split into words.
		evlog append $options <pipe >receipts 3>&- &
		exec 9>pipe
		# The line exceeds the pipe buffer, so once it is written, evlog has already waited
		# for input. TSan's runtime may lose a signal that arrives just before that wait.
		printf '%99999s{"stream":"a","type":"T"}\n' '' >&9
		evlog append b -q -t T <<<1
		kill $!
		exits_with 143 wait $!
		exec 9>&-
		[ ! -s receipts ]
	done
	run -1 evlog read a
}

@test "append exits with status 74 if the receipt cannot be written" {
	[ -c /dev/full ] || skip "by design: no /dev/full"
	run -74 --separate-stderr bash -c 'evlog append a -t T <<<1 >/dev/full'
	[[ $stderr == *"evlog: "*"standard output"* ]]
}

@test "a closed receipt pipe ends append with SIGPIPE, and no line is lost" {
	evlog init
	run bash -c 'seq 5000 | evlog append a -t T --each | head -n 2; echo ${PIPESTATUS[1]}'
	[ "${lines[2]}" -eq 141 ]
	assert_dense
}

# --- versions ---

@test "versions begin at 0 and sequences at 1, both without gaps" {
	fill a 1 3
	fill b 4 5
	fill a 6 6
	[ "$(evlog read --all -o tsv | cut -f 1-3 | tr '\t' ' ')" = "00000000000000000001 a 0
00000000000000000002 a 1
00000000000000000003 a 2
00000000000000000004 b 0
00000000000000000005 b 1
00000000000000000006 a 3" ]
}

@test "-x N means that the last version is N" {
	fill a 1 3
	evlog append a -q -t T -x 2 <<<4
	run -10 evlog append a -q -t T -x 4 <<<5
	run -10 evlog append a -q -t T -x 2 <<<5
	[ "$(evlog version a)" = 3 ]
}

@test "-x none, exists and any specify the required state of the stream" {
	evlog init
	run -10 evlog append a -q -t T -x exists <<<0
	evlog append a -q -t T -x none <<<1
	run -10 evlog append a -q -t T -x none <<<0
	evlog append a -q -t T -x exists <<<2
	evlog append a -q -t T -x any <<<3
	evlog append b -q -t T -x any <<<4
	[ "$(numbers a)" = "1 2 3" ]
}

@test "-x accepts the output of evlog version" {
	evlog append a -q -t T -x "$(evlog init && evlog version a)" <<<1
	evlog append a -q -t T -x "$(evlog version a)" <<<2
	[ "$(numbers a)" = "1 2" ]
}

@test "a conflict exits 10, writes nothing, and reports the actual state on stderr" {
	fill a 1 3
	run -10 --separate-stderr evlog append a -t T -x 5 < <(data 1 2)
	[ -z "$output" ]
	[ "$stderr" = '{"stream":"a","expected":"5","actual":"2"}' ]
	run -10 --separate-stderr evlog append a -t T -x none <<<1
	[ "$stderr" = '{"stream":"a","expected":"none","actual":"2"}' ]
	run -10 --separate-stderr evlog append b -t T -x 0 <<<1
	[ "$stderr" = '{"stream":"b","expected":"0","actual":"none"}' ]
	run -10 --separate-stderr evlog append b -t T -x exists <<<1
	[ "$stderr" = '{"stream":"b","expected":"exists","actual":"none"}' ]
	[ "$(evlog head)" = 00000000000000000003 ]
}

@test "only one of many writers that expect the same version succeeds" {
	evlog init
	for w in 1 2 3 4 5 6 7 8; do
		evlog append a -q -t T -x none <<<"$w" 2>/dev/null 3>&- &
		started $!
	done
	for pid in "${children[@]}"; do
		got=0
		wait "$pid" || got=$?
		exits+=("$got")
	done
	[ "$(printf '%s\n' "${exits[@]}" | sort -n | paste -sd ' ')" = "0 10 10 10 10 10 10 10" ]
	[ "$(evlog version a)" = 0 ]
}

@test "an invalid value for -x exits with status 64" {
	evlog init
	for junk in '' -1 +1 1x 0x1 1.0 ' 1' NONE 4294967296 99999999999999999999; do
		run -64 --separate-stderr evlog append a -t T -x "$junk" <<<1
		[[ $stderr == "evlog: "* && ${#stderr_lines[@]} -eq 1 ]]
	done
	run -1 evlog read a
}

# --- batches over several streams ---

@test "--batch writes the events of all its streams in one commit" {
	fill b 1 2
	run -0 evlog append --batch <<-'END'
	{"stream":"a","type":"Debited","data":{"n":5}}
	{"stream":"b","type":"Credited","data":{"n":5},"expect":1}
	END
	[ "$(lines_in <(cat <<<"$output"))" -eq 2 ]
	[ "$(tsv --all --after 2)" = 'a 0 Debited {"n":5}'$'\n''b 2 Credited {"n":5}' ]
	on_postgres || [ "$(cut -c 12 s/log/*.evl | tail -n 2 | paste -sd '')" = "+." ]
}

@test "--batch with a conflict writes to none of its streams" {
	fill b 1 2
	run -10 --separate-stderr evlog append --batch <<-'END'
	{"stream":"a","type":"Debited","expect":"none"}
	{"stream":"b","type":"Credited","expect":"7"}
	END
	[ "$stderr" = '{"stream":"b","expected":"7","actual":"1"}' ]
	[ "$(evlog head)" = 00000000000000000002 ]
	[ "$(evlog version a)" = none ]
}

@test "each --batch line can state an expected version, which includes earlier lines" {
	evlog append --batch -q <<-'END'
	{"stream":"a","type":"T","expect":"none"}
	{"stream":"a","type":"T","expect":0}
	{"stream":"a","type":"T","expect":"1"}
	{"stream":"a","type":"T","expect":"exists"}
	{"stream":"b","type":"T","expect":"any"}
	END
	[ "$(evlog version a) $(evlog version b)" = "3 0" ]
}

@test "--commit N splits a batch into atomic pieces of N lines" {
	for n in 1 2 3 4 5; do
		printf '{"stream":"s-%d","type":"T","data":%d}\n' $((n % 2)) "$n"
	done >x
	evlog append --batch --commit 2 x >receipts 2>/dev/null
	[ "$(jq -c '[.stream, .count]' receipts | paste -sd ' ')" = \
	    '["s-1",1] ["s-0",1] ["s-1",1] ["s-0",1] ["s-1",1]' ]
	on_postgres || [ "$(cut -c 12 s/log/*.evl | grep '[.+]' | paste -sd '')" = "+.+.." ]
	sed '4s/T/T","expect":"none/' x >y
	run -10 --separate-stderr evlog append --batch --commit 2 y
	[ "$(evlog head)" = 00000000000000000007 ]
}

@test "--check verifies the expected version of a stream without writing to that stream" {
	fill a 1 3
	evlog append --batch -q --check a=2 --check b=none <<<'{"stream":"c","type":"T"}'
	run -10 --separate-stderr evlog append --batch --check a=1 <<<'{"stream":"c","type":"T"}'
	[ "$stderr" = '{"stream":"a","expected":"1","actual":"2"}' ]
	run -10 evlog append --batch --check b=exists <<<'{"stream":"c","type":"T"}'
	[ "$(evlog version a) $(evlog version b) $(evlog version c)" = "2 none 0" ]
	run -64 evlog append --batch --check a <<<'{"stream":"c","type":"T"}'
	run -64 evlog append --batch --check a=junk <<<'{"stream":"c","type":"T"}'
}

@test "a batch line without a stream or a type exits 65, and nothing is written" {
	evlog init
	for line in '{"type":"T"}' '{"stream":"a"}' '{"stream":5,"type":"T"}' \
	    '{"stream":"a b","type":"T"}' '{"stream":"a","type":"T","expect":"junk"}' \
	    '{"stream":"a","type":"T","expect":-1}' '{"stream":"a","type":"T","expect":1.5}' \
	    '[1]'; do
		printf '%s\n' '{"stream":"b","type":"T"}' "$line" >x
		run -65 --separate-stderr evlog append --batch <x
		[[ -z $output && $stderr == *"evlog: line 2: "* ]]
	done
	run -1 evlog read b
}

# --- ids ---

@test "an event with a known id is not written again, however old the original is" {
	evlog append a -q -t T -i first <<<0
	data 1 3000 | evlog append a -q -t T
	run -0 evlog append a -t T -i first <<<0
	[ "$output" = "$(receipt a 0 0 1 '"count":0,"known":1' true)" ]
	[ "$(evlog version a)" = 3000 ]
}

@test "a duplicate id is detected after its segment was sealed and the index rebuilt" {
	evlog init --segment-size 16K
	fill a 1 300
	[ "$(find s/log -name '*.evl' | wc -l)" -gt 2 ]
	events 1 301 >x
	run -0 evlog append a x
	[ "$(jq -c '[.count, .known]' <<<"$output")" = "[1,300]" ]
	evlog reindex
	events 1 302 >x
	run -0 evlog append a x
	[ "$(jq -c '[.count, .known]' <<<"$output")" = "[1,301]" ]
	assert_dense
}

@test "two streams can each have an event with the same id" {
	evlog append a -q -t T -i one <<<1
	evlog append b -q -t T -i one <<<2
	evlog append b -q -t T -i one <<<2
	[ "$(evlog version a) $(evlog version b)" = "0 0" ]
}

@test "copying events to another stream keeps their ids and may be repeated" {
	fill a 1 5
	evlog read a | evlog append copy -q
	evlog read a >x
	evlog append copy x >receipt
	[ "$(jq -c '[.count, .known, .duplicate]' receipt)" = '[0,5,true]' ]
	[ "$(evlog read a | jq -c '[.id, .type, .time, .data]')" = \
	    "$(evlog read copy | jq -c '[.id, .type, .time, .data]')" ]
}

@test "repeating an append with the same id succeeds even though its -x version is outdated" {
	fill a 1 8
	evlog append a -q -t T -x 7 -i A <<<9
	run -0 evlog append a -t T -x 7 -i A <<<9
	[ "$output" = "$(receipt a 8 8 9 '"count":0,"known":1' true)" ]
	run -10 evlog append a -q -t T -x 7 -i B <<<9
}

@test "a plain append skips each duplicate line and writes the rest" {
	fill a 2 2
	fill a 4 4
	events 1 5 >x
	run -0 evlog append a x
	[ "$(jq -c '[.count, .known, .duplicate]' <<<"$output")" = '[3,2,false]' ]
	[ "$(numbers a)" = "2 4 1 3 5" ]
	run -0 evlog append a x
	[ "$(jq -c '[.first, .last, .count, .known]' <<<"$output")" = '["0","4",0,5]' ]
	[ "$(jq .duplicate <<<"$output")" = true ]
}

@test "an id that occurs twice in one input is written once" {
	(events 1 2; events 1 3) >x
	run -0 --separate-stderr evlog append a x
	[ "$(jq -c '[.count, .known]' <<<"$output")" = "[3,2]" ]
	[ "$(numbers a)" = "1 2 3" ]
}

@test "with --atomic, -x and --batch a partly duplicate commit exits 11 and writes nothing" {
	fill a 1 2
	run -11 --separate-stderr evlog append a --atomic < <(events 1 4)
	[[ -z $output && $stderr == "evlog: "* ]]
	run -11 evlog append a -x 1 < <(events 2 4)
	run -11 evlog append --batch < <(events 1 4 | sed 's/{/{"stream":"a",/')
	[ "$(evlog head)" = 00000000000000000002 ]
}

@test "with --atomic, -x and --batch a fully repeated commit counts as a duplicate" {
	events 1 3 | sed 's/{/{"stream":"a",/' >x
	evlog append --batch -q x
	[ "$(evlog append --batch x | jq -c '[.count, .known, .duplicate]')" = '[0,3,true]' ]
	[ "$(events 1 3 | evlog append a --atomic | jq .duplicate)" = true ]
	[ "$(events 1 3 | evlog append a -x none | jq .duplicate)" = true ]
	[ "$(evlog version a)" = 2 ]
}

@test "a known id with different data or type exits 11 in every mode" {
	evlog append a -q -t T -i one <<<'{"n":1}'
	run -11 --separate-stderr evlog append a -t T -i one <<<'{"n":2}'
	[[ -z $output && $stderr == "evlog: "*"'one'"* ]]
	run -11 evlog append a -t U -i one <<<'{"n":1}'
	run -11 evlog append a -t T -i one -x none <<<'{"n":2}'
	run -11 evlog append a -t T -i one --atomic <<<'{"n":2}'
	run -11 evlog append --batch <<<'{"stream":"a","id":"one","type":"T","data":{"n":2}}'
	[ "$(evlog head)" = 00000000000000000001 ]
}

@test "duplicate detection ignores key order, spaces, escapes and number format" {
	echo '{"id":"x","type":"T","data":{"a":1,"b":["ä/",{"c":null,"d":2}]}}' |
	    evlog append a -q 2>/dev/null
	echo '{"id":"x","type":"T","data":{"b": ["\u00e4\/", {"d":20e-1,"c":null}], "a":1.0}}' |
	    evlog append a | jq -e '.duplicate'
	run -11 evlog append a <<<'{"id":"x","type":"T","data":{"a":1,"b":["ä/",{"c":0,"d":2}]}}'
	evlog append a -q -t T -i big <<<9007199254740992
	run -11 evlog append a -t T -i big <<<9007199254740993
}

# tick SOURCE [DATA]: prints an event with the id 1 from that source.
tick() { printf '{"id":"1","source":"%s","type":"tick","data":%s}\n' "$1" "${2-{\}}"; }

@test "events with the same id but different sources are not duplicates" {
	{ tick /host-a && tick /host-b; } | evlog append a -q 2>/dev/null
	{ tick /host-c && tick /host-b && tick '\/host-a'; } >ticks
	evlog append a ticks | jq -e '.count == 1 and .known == 2'
	{ tick /d 4 && tick /e 5; } | evlog append a --atomic -q
	run -11 evlog append a < <(tick /host-a 9)
	run -11 evlog append a --atomic < <(tick /f 1; tick /f 1)
	evlog append a -i 1 -m source=/g -t tick <<<7 | jq -e '.duplicate | not'
	[ "$(evlog read a | jq -r .source | paste -sd ' ')" = "/host-a /host-b /host-c /d /e /g" ]
	evlog verify --deep

	# An event without a source is a duplicate of any event with the same id and content.
	evlog append a -i 1 -t tick <<<5 | jq -e '.duplicate and .first == "4"'
	run -11 evlog append a -i 1 -t tick <<<6
	on_postgres || evlog reindex
	evlog append a < <(tick /host-c) | jq -e '.duplicate and .first == "2"'
}

@test "duplicate ids are still detected after a move, a restore, a copy and an import" {
	evlog append a -q -t T -i x <<<1 2>/dev/null
	again() { evlog -s "$1" append "${2-a}" -t T -i x <<<1 | jq -e .duplicate; }
	evlog backup b >/dev/null
	evlog -s restored restore b
	again restored
	evlog export | evlog -s imported import -q 2>/dev/null
	again imported
	evlog read a | evlog append copy -q
	again s copy
	evlog -s imported read a | evlog append copy | jq -e .duplicate
	mv s moved
	again moved
	evlog -s moved read a | evlog -s moved append a | jq -e .duplicate
	# Each of the two stores prints its own name as the source of the event.
	evlog -s moved read a | evlog -s third append a -q 2>/dev/null
	evlog -s restored read a | evlog -s third append a | jq -e .duplicate
}

@test "append stops at an id that is reused for another event, and keeps the earlier lines" {
	evlog append a -q <<<'{"id":"e-3","type":"Other"}'
	events 1 5 >x
	run -11 --separate-stderr evlog append a <x
	[ "$(jq .count <<<"$output")" = 2 ]
	[[ $stderr == "evlog: line 3: "* ]]
	[ "$(evlog version a)" = 2 ]
}

@test "-i applies to one event: a second line exits 65, and nothing is written" {
	evlog init
	run -65 --separate-stderr evlog append a -t T -i one < <(data 1 2)
	[[ -z $output && $stderr == "evlog: line 2: "* ]]
	run -1 evlog read a
	evlog append a -q -t T -i one <<<1
	[ "$(evlog get a@0 | jq -r .id)" = one ]
}

# --- attributes from the environment and from -m ---

@test "correlation, causation and trace come from the environment" {
	trace=00-4bf92f3577b34da6a3ce929d0e0e4736-00f067aa0ba902b7-01
	EVLOG_CORRELATION=order/42 EVLOG_CAUSATION=cmd-7 TRACEPARENT=$trace TRACESTATE=a=1 \
	    evlog append a -q -t T <<<1
	evlog read a | jq -r '.correlationid, .causationid, .traceparent, .tracestate' >got
	[ "$(paste -sd ' ' got)" = "order/42 cmd-7 $trace a=1" ]
}

@test "an event's own attributes override -m, and -m overrides the environment" {
	export EVLOG_CORRELATION=environment EVLOG_CAUSATION=environment
	evlog append a -q -m correlationid=option -m shade='light blue' <<-'END'
	{"type":"T"}
	{"type":"T","correlationid":"event","shade":"red"}
	END
	[ "$(evlog read a | jq -c '[.correlationid, .causationid, .shade]' | paste -sd ' ')" = \
	    '["option","environment","light blue"] ["event","environment","red"]' ]
}

@test "an invalid TRACEPARENT is ignored" {
	evlog init
	for junk in junk 00-0-0-00 00-00000000000000000000000000000000-00f067aa0ba902b7-01 \
	    00-4bf92f3577b34da6a3ce929d0e0e4736-00f067aa0ba902b7-01-extra; do
		TRACEPARENT=$junk evlog append a -q -t T <<<1
	done
	[ "$(evlog read a | grep -c traceparent)" -eq 0 ]
}

@test "an invalid -m exits with status 64" {
	evlog init
	for junk in novalue =x A=1 a-b=1 abcdefghijklmnopqrstu=1 id=1 sequence=1 subject=1 \
	    data=1; do
		run -64 --separate-stderr evlog append a -t T -m "$junk" <<<1
		[[ $stderr == "evlog: "* ]]
	done
	run -1 evlog read a
}

@test "append accepts CloudEvents with null attributes or long attribute names" {
	local shown='[.shop, .iodebeziumtxtotalorder, has("iodebeziumtxid"), .data]'
	evlog append s -q -m shop=here <<-'END' 2>/dev/null
		{"type":"A","id":null,"time":null,"shop":null,"iodebeziumtxid":null,"data":null}
		{"type":"A","iodebeziumtxtotalorder":7,"shop":"there","data_base64":null}
	END
	[ "$(evlog read s | jq -c "$shown")" = $'["here",null,false,null]\n["there",7,false,null]' ]
	evlog export | EVLOG_STORE=$PWD/other evlog import -q 2>/dev/null
	diff <(evlog read s) <(EVLOG_STORE=$PWD/other evlog read s | jq -c 'del(.recordedtime)')
	evlog verify --deep
	run -64 evlog append s -m iodebeziumtxtotalorder=7 -t T <<<1
}

# --- bad input ---

@test "a line that is not JSON exits 65 with its line number; earlier lines are kept" {
	evlog init
	for line in '{' 'not json' '{"type":"T"} x' "{'type':'T'}" '{"type":"T",}' \
	    '{"type":"T","data":01}' '{"type":"T","data":NaN}' '{"type":"T","data":"tab	"}'; do
		bad_line "$line"
	done
}

@test "empty lines are skipped, but count in line numbers" {
	evlog append s -q -x none -t T <<<$'\n1\n\n \t\r\n2\n\n' 2>/dev/null
	[ "$(evlog read s -o data)" = $'1\n2' ]
	run -65 --separate-stderr evlog append s <<<$'\n\n7'
	[[ $stderr == "evlog: line 3: "* ]]
}

@test "a line that is not an event exits 65 with its line number" {
	evlog init
	for line in '[1]' 1 '"text"' null '{}' '{"data":1}' '{"type":1}' '{"type":""}' \
	    '{"type":"T","id":7}' '{"type":"T","id":""}' '{"type":"T","specversion":"2.0"}' \
	    '{"type":"T","time":"yesterday"}' '{"type":"T","Upper":"x"}' \
	    '{"type":"T","nested":{}}' '{"type":"T","source":1}' \
	    '{"type":"T","data":1,"data_base64":"AA=="}' '{"type":"T","data_base64":"?"}'; do
		bad_line "$line"
	done
}

@test "invalid UTF-8 exits 65 with the line number" {
	evlog init
	bad_line $'{"type":"T","data":"\xff"}'
	bad_line $'{"type":"T","data":"\xc0\x80"}'
	bad_line $'{"type":"T","data":"\xed\xa0\x80"}'
	bad_line '{"type":"T","data":"\ud800"}'
	bad_line $'"\xf8"' -t T
}

@test "a duplicate key in an object exits 65 with the line number" {
	evlog init
	bad_line '{"type":"T","type":"U"}'
	bad_line '{"type":"T","data":{"a":{"b":1,"b":2}}}'
	bad_line '{"type":"T","data":{"a":1,"\u0061":2}}'
}

@test "a NUL byte exits 65 with the line number" {
	evlog init
	run -65 --separate-stderr evlog append a -t T < <(printf '1\n"a\0b"\n')
	[[ $stderr == "evlog: line 2: "* ]]
	[ "$(numbers a)" = 1 ]
	bad_line '{"type":"a\u0000b"}'
	bad_line '{"type":"T","id":"a\u0000b"}'
	evlog append b -q <<<'{"type":"T","data":"a\u0000b"}'
	[ "$(evlog read b -o data)" = '"a\u0000b"' ]
}

@test "a 10 MB line exits 65 with its line number; a 7 MB line is accepted" {
	evlog init
	line() { printf '"'; head -c "$1" /dev/zero | tr '\0' x; printf '"\n'; }
	run -65 --separate-stderr evlog append a -t T < <(echo 1; line 10000000; echo 2)
	[[ $stderr == "evlog: line 2: "* ]]
	[ "$(numbers a)" = 1 ]
	line 7000000 | evlog append b -q -t T
	[ "$(evlog read b -o data | wc -c)" -eq 7000003 ]
}

@test "--raw accepts 6,291,453 bytes, and exits 65 on more" {
	head -c 6291453 /dev/zero | evlog append a -q --raw -t T
	evlog get a@0 -o raw | cmp - <(head -c 6291453 /dev/zero)
	run -65 --separate-stderr evlog append a --raw -t T < <(head -c 6291454 /dev/zero)
	[[ $stderr == "evlog: "* ]]
	[ "$(evlog version a)" = 0 ]
}

@test "an object that is nested too deeply exits with status 65" {
	evlog init
	{ printf '[%.0s' {1..5000}; printf ']%.0s' {1..5000}; } >x
	run -65 --separate-stderr evlog append a -t T x
	[[ $stderr == "evlog: 'x' line 1: "* ]]
	{ printf '[%.0s' {1..60}; printf ']%.0s' {1..60}; } | evlog append a -q -t T
}

@test "a bad name for a stream, a type or an id is refused" {
	local long
	long=$(printf 'x%.0s' {1..256})
	evlog init
	for name in '' 'a b' a/b 'a*' -- -a $'a\tb' $'a\nb' $'a\x7f' $'\xff' '$own' "$long"; do
		run -64 --separate-stderr evlog append -t T -- "$name" <<<1
		[[ $stderr == "evlog: "* ]]
	done
	for name in '' 'a b' $'a\tb' "$long"; do
		run -64 --separate-stderr evlog append a -t "$name" <<<1
		run -64 --separate-stderr evlog append a -t T -i "$name" <<<1
	done
	[ "$(evlog head)" = 00000000000000000000 ]
	evlog append "${long:1}" -q -t "${long:1}" -i "${long:1}" <<<1
	evlog append 'größe-µ:1#@$' -q -t 'ñ/*' -i '*-/' <<<1
	[ "$(evlog read 'größe-µ:1#@$' | jq -r '[.subject, .type, .id] | join(" ")')" = \
	    'größe-µ:1#@$ ñ/* *-/' ]
}

@test "an invalid name in a line exits 65 with the line number" {
	evlog init
	for name in 'a b' a/b 'a*' '' -a '$own' 'a\u0007b' 'a\nb'; do
		echo "{\"stream\":\"$name\",\"type\":\"T\"}" >x
		run -65 --separate-stderr evlog append --batch <x
		[[ $stderr == "evlog: line 1: "* ]]
	done
	bad_line '{"type":"a b"}'
	bad_line '{"type":"T","id":"a b"}'
}

@test "an error in an input file names the file and line" {
	printf '{"type":"T"}\nbad\n' >x
	printf '{"type":"T"}\n' >w
	run -65 --separate-stderr evlog append a w x
	[[ $stderr == *"evlog: 'x' line 2: "* ]]
	[ "$(evlog version a)" = 1 ]
}

@test "a usage error exits 64, prints one line on stderr, and changes nothing" {
	while read -r words; do
		# shellcheck disable=SC2086 # The options must be split into words.
		run -64 --separate-stderr evlog $words </dev/null
		[[ -z $output && $stderr == "evlog: "* && ${#stderr_lines[@]} -eq 1 ]]
	done <<-'END'

	append
	append a -i x --batch
	append a --each --commit 5
	append a --commit 0
	append a --commit x
	append a --raw
	append a -t T --atomic --each
	append --check a=1 a
	append a --no-such-option
	nosuchverb
	init --segment-size 1
	init --segment-size 2G
	init a b
	END
	[ ! -e s ]
}

# --- --id-from and --text ---

@test "--id-from takes the id out of the data, so that an import can be repeated" {
	cat >orders <<-'END'
	{"order":17,"customer":{"id":"c-1"},"the \"no.\"":"x"}
	{"order":18,"customer":{"id":"c\u002d2"},"the \"no.\"":"y"}
	END
	run -0 evlog append a -t T --id-from .order orders
	[[ $output == *'"count":2,"duplicate":false'* ]]
	echo '{"order":19}' >>orders
	run -0 evlog append a -t T --id-from .order orders
	[[ $output == *'"count":1,"known":2'* ]]
	[ "$(evlog read a | jq -r .id | paste -sd ' ')" = "17 18 19" ]
	run -11 evlog append a -t T --id-from .order <<<'{"order":17,"customer":null}'

	head -n 2 orders | evlog append b -q -t T --id-from .customer.id
	[ "$(evlog read b | jq -r .id | paste -sd ' ')" = "c-1 c-2" ]
	head -n 2 orders | evlog append c -q -t T --id-from '."the \"no.\""'
	[ "$(evlog read c | jq -r .id | paste -sd ' ')" = "x y" ]
	# With full events as input, the id comes from the data unless the event has its own id.
	printf '%s\n' '{"type":"T","data":{"n":5}}' '{"type":"T","id":"own","data":{"n":6}}' |
	    evlog append d -q --id-from .n
	[ "$(evlog read d | jq -r .id | paste -sd ' ')" = "5 own" ]
	evlog append --batch -q --id-from .n <<<'{"stream":"e","type":"T","data":{"n":7}}'
	[ "$(evlog read e | jq -r .id)" = 7 ]
}

@test "--id-from with a missing id or an invalid path changes nothing" {
	for line in '{}' '{"n":null}' '{"n":{}}' '{"n":""}' '{"n":"a b"}' '[1]' '"n"' 7; do
		run -65 --separate-stderr evlog append a -t T --id-from .n <<<"$line"
		[[ -z $output && $stderr == *"line 1: "*".n"* ]]
	done
	run -65 evlog append a --id-from .n <<<'{"type":"T"}'
	for path in '' n . .n. .n..m '."n' '."n"m' '."\x"' ..n; do
		run -64 --separate-stderr evlog append a -t T --id-from "$path" <<<'{"n":1}'
		[[ $stderr == *"not a path of keys"* ]]
	done
	for options in "-i x" --text --raw; do
		# shellcheck disable=SC2086 # The options must be split into words.
		run -64 evlog append a -t T --id-from .n $options <<<'{"n":1}'
	done
	run -1 evlog read a
}

@test "--text stores each line as a string" {
	printf '%s\n' 'GET / 200' '' '  indented "quoted" \ here' '[{"specversion":"1.0"}]' '{' \
	    'tab	é' | evlog append log -q -t Line --text
	printf 'windows\r\nlast' | evlog append log -q -t Line --text
	[ "$(evlog read log -o data | jq -r .)" = "$(printf '%s\n' 'GET / 200' '' \
	    '  indented "quoted" \ here' '[{"specversion":"1.0"}]' '{' 'tab	é' windows last)" ]
	run -64 evlog append log --text <<<x
	run -64 evlog append log -t T --text --raw <<<x
	run -64 evlog append --batch -t T --text <<<x
}

@test "an event time may be any RFC 3339 year, even beyond the range of the clock" {
	evlog append a -q <<<'{"type":"T","time":"9999-12-31T23:59:59Z","data":1}'
	[ "$(evlog read a | jq -r .time)" = 9999-12-31T23:59:59Z ]
	bad_line '{"type":"T","time":"9999-13-31T23:59:59Z","data":1}'
}
