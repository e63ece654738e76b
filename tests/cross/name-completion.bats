# TAB completion gets names from each tool's own store, and gives up if the store is slow.  The
# shell side is tested in tests/tool/unit/t_complete.c.
bats_require_minimum_version 1.5.0

load ../lib/common

setup() {
	cd "$BATS_TEST_TMPDIR" || exit
	unset "${!EVLOG_@}" "${!DLOCK_@}" SAGARUN_STORE RAFTD_STORE CHORDD_STORE TALLY_STORE
	unset VIGIL_STORE DCACHE_STORE STATE_DIRECTORY
	export HOME=$PWD/home XDG_STATE_HOME=$PWD/home/state
	mkdir home
	export SHOAL_COMPLETE_WAIT=1m # the machine may be busy
}
teardown() {
	stop_started
}

# offers KIND LINE NAME...: completing the line must offer exactly these names, in this order.
offers() {
	local kind=$1 line=$2
	shift 2
	mapfile -d '' got < <("${line%% *}" --complete-names zsh "$kind" "$line" 2>said)
	[ ! -s said ] && [ "${got[*]@Q}" = "${*@Q}" ] && return
	echo "'$line': ${got[*]@Q}, not ${*@Q}"
	cat said
	return 1
}

# serve DAEMON [OPTION]...: starts the daemon, and sets $at to its address.
serve() {
	rm -f port
	"$@" --listen 127.0.0.1:0 --port-file port 2>"$1.log" 3>&- &
	started $!
	wait_for 60 test -s port
	at=127.0.0.1:$(<port)
}

@test "TAB completes the streams, types and cursors of evlog" {
	export EVLOG_STORE=$PWD/log
	evlog append -q 'order-$1' -t 'Placed"' <<<'{}'
	evlog append -q order-2 -t Paid <<<'{}'
	evlog append -q user:7 -t Paid <<<'{}'
	evlog consume mails -n 1 -- true
	offers stream 'evlog read ' 'order-$1' order-2 user:7
	offers stream 'evlog read order-2' order-2
	offers type 'evlog append x -t ' Paid 'Placed"'
	offers cursor 'evlog cursor rm ' mails
	offers stream 'evlog -s other read '
}

@test "TAB completes sagas, locks, jobs and metrics" {
	echo '{"saga":"s","steps":[{"id":"a","run":["true"]}]}' >s.json
	sagarun -s sagas run s.json -i first
	offers saga 'sagarun -s sagas status ' first
	offers saga 'sagarun -s sagas wait ' first
	dlock --store locks 'a "b"' \
	    dlock --complete-names zsh lock 'dlock --store locks who ' >seen
	[ "$(tr '\0' '\n' <seen)" = 'a "b"' ]
	vigil -s runs run 'backup' -- true
	offers job 'vigil -s runs show ' backup
	tally -s metrics inc mails_total
	tally -s metrics set queue 3
	tally -s metrics observe wait_seconds 3
	offers counter 'tally -s metrics inc ' mails_total
	offers gauge 'tally -s metrics set ' queue
	offers histogram 'tally -s metrics time ' wait_seconds
	offers metric 'tally -s metrics show ' mails_total queue wait_seconds
}

@test "TAB completes the keys of a cache in a directory" {
	local dir=$PWD/cache
	mkdir cache
	dcache -s "$dir" set user/7 1h x
	dcache -s "$dir" set '"a"' 0 x
	offers key "dcache -s $dir get " '"a"' user/7
	offers key "dcache -s $dir del u" user/7
}

@test "bash completion quotes the unprintable characters of a cache key" {
	local dir=$PWD/cache key=$'a\302\2331m\342\200\256\303\244' word
	mkdir cache
	dcache -s "$dir" set "$key" 1h x
	word=$(dcache --complete-names bash key "dcache -s $dir get a" a)
	[ "$word" = "a\$'\\302'\$'\\233'1m\$'\\342'\$'\\200'\$'\\256'"$'\303\244' ]
	[ "$(eval "dcache -s \"\$dir\" get $word")" = x ]
}

@test "TAB completes raftd keys up to the next slash, and chordd keys" {
	serve raftd --dev
	export RAFTD_STORE=http://$at
	raftctl put config/a 1
	raftctl put config/b 1
	raftctl put $'con\n\e[31m\'x' 1
	offers key 'raftctl get ' $'con\n\e[31m\'x' config/
	offers key 'raftctl get config/' config/a config/b
	serve chordd --dev
	export CHORDD_STORE=http://$at
	chordctl put 'two words' 1
	offers name 'chordctl get ' 'two words'
}

@test "completion does not create a missing store, and prints nothing" {
	local line
	while read -r line; do
		offers "${line%% *}" "${line#* } "
	done <<-'END'
		stream evlog read
		stream evlog -s new read
		type evlog read -t
		cursor evlog consume
		saga sagarun status
		saga sagarun -s new status
		lock dlock who
		lock dlock --store new who
		job vigil show
		job vigil -s new show
		metric tally show
		metric tally -s new show
		key raftctl -s unix:new get
		key dcache get
		key dcache -s new get
		name chordctl -s unix:new get
	END
	[ -z "$(ls -A home)" ]
	[ ! -e new ]
}

@test "completion does not modify the store" {
	mkdir locks
	dlock --store locks job true
	find locks -printf '%p %s %T@\n' >before
	offers lock 'dlock --store locks who '
	find locks -printf '%p %s %T@\n' | diff before -
}

@test "completion does not wait for a server that does not reply" {
	unset SHOAL_COMPLETE_WAIT
	perl -MSocket -e 'socket(S, PF_INET, SOCK_STREAM, 0);
	    bind(S, sockaddr_in(0, INADDR_LOOPBACK)); listen(S, 9);
	    open(F, ">", "port.new"); print F (sockaddr_in(getsockname(S)))[0]; close(F);
	    rename("port.new", "port"); sleep' 3>&- &
	started $!
	wait_for 60 test -e port
	# Without its own time limit, completion would wait for the 10 s of --timeout and print an
	# error.
	offers key "raftctl -s http://127.0.0.1:$(<port) get "
	offers name "chordctl -s http://127.0.0.1:$(<port) get "
	offers lock "dlock --store http://127.0.0.1:$(<port) who "
}

@test "a completion request to a server has no traceparent header" {
	export TRACEPARENT=00-12345678901234567890123456789012-1234567890123456-01 SHOAL_TRACE=1
	perl -MIO::Socket::UNIX -e '$s = IO::Socket::UNIX->new(Local => "socket", Listen => 1);
	    mkdir "listens"; $c = $s->accept; sysread($c, $text, 4096);
	    open(F, ">", "asked"); print F $text; close(F);
	    syswrite($c, "HTTP/1.1 404 Not Found\r\nContent-Length: 0\r\n\r\n"); sleep' 3>&- &
	started $!
	wait_for 60 test -d listens
	offers key 'raftctl -s unix:socket get '
	wait_for 60 grep -qs '^GET ' asked
	run ! grep -i traceparent asked
}
