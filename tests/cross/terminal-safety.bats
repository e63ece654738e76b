# Untrusted text must not control the terminal or forge output lines.  The tests put hostile names
# into the lists, tables and messages of each tool.
# shellcheck disable=SC2030,SC2031 # bats runs each test in a subshell
bats_require_minimum_version 1.5.0

load ../raftd/lib/raftd

setup() {
	raftd_setup
	needs_terminal
	# A C1 control sequence (CSI), a right-to-left override, and a Unicode line separator.
	evil=$'\xc2\x9b31mred\xe2\x80\xae\xe2\x80\xa8'
}
teardown() { raftd_teardown; }

# Succeeds if FILE is valid UTF-8 without control characters, except for tabs and line endings.
is_plain() {
	local steers='[\x00-\x08\x0b\x0c\x0e-\x1f\x7f]|\xc2[\x80-\x9f]'
	steers+='|\xe2\x80[\xa8-\xae]|\xe2\x81[\xa6-\xa9]'
	! LC_ALL=C grep -qaP "$steers" "$1" && iconv -f UTF-8 -t UTF-8 "$1" >/dev/null
}

# show TEXT COMMAND...: on a terminal, the command must print TEXT and no control characters.
show() {
	local text=$1
	shift
	script -qec "$(printf '%q ' "$@")" /dev/null </dev/null >seen 2>&1 || :
	grep -qaF -e "$text" seen || {
		echo "$*: says nothing of '$text'"
		cat -v seen
		return 1
	}
	is_plain seen || {
		echo "$*:"
		cat -v seen
		return 1
	}
}

# table TEXT COMMAND...: like show, but also checks the output when it is not a terminal.
table() {
	show "$@"
	"${@:2}" >piped 2>&1 || :
	grep -qaF -e "$1" piped
	is_plain piped
}

@test "evlog: streams, types, events, cursors and states are printed safely" {
	export EVLOG_STORE=$PWD/store
	evlog init
	echo '{"a":"x'"$evil"'"}' | evlog append "s$evil" -t "t$evil"
	show 31mred evlog streams
	show 31mred evlog streams -l
	show 31mred evlog types
	for format in ce data tsv batch; do
		show 31mred evlog read -o "$format"
	done
	# shellcheck disable=SC2016 # jq's variables
	echo 'def init: null; def evolve($e): $e.data.a;' >last.jq
	show 31mred evlog fold "s$evil" -e last.jq
	# Output that does not go to a terminal is not escaped.
	[ "$(evlog streams)" = "s$evil" ]
	[ "$(evlog types)" = "1	t$evil" ]
}

@test "raftctl: keys, members, findings and sessions are printed safely" {
	start_raftd --name "n$evil"
	raftctl put "k$evil" "v$evil"
	show 31mred raftctl ls
	show 31mred raftctl ls --json
	show 31mred raftctl get "k$evil" --json
	show 31mred raftctl get "none$evil"
	table 31mred raftctl status
	show 31mred raftctl status --json
	raftctl session create --name "s$evil" >id
	show 31mred raftctl session ls --json
	show 31mred raftctl session info "$(<id)"
}

# The node tries to join a fake server, which refuses it with a hostile message.
@test "raftctl doctor, status and /readyz: replies from another server are printed safely" {
	printf '%s\r\n' 'HTTP/1.1 409 x' 'X-Raftd-From: 00000000000000aa' 'Content-Length: 33' \
	    '' >answer
	printf '\033[31mred\nlevel=error msg=forged\302\23331m' >>answer
	python3 -c 'import socket
s = socket.socket(); s.bind(("127.0.0.1", 0)); s.listen()
print(s.getsockname()[1], flush=True)
while True: c = s.accept()[0]; c.recv(9999); c.sendall(open("answer", "rb").read()); c.close()' \
	    >other 3>&- &
	python=$!
	wait_for 30 test -s other
	start_node a --join "127.0.0.1:$(<other)"
	url=http://${address[a]}
	export RAFTD_STORE=$url
	wait_for 60 is_refused
	table 'red?level' curl -s "$url/readyz?verbose"
	show 'red?level' raftctl doctor --timeout 3s
	table 'red?level' raftctl status
	is_plain log.a
	run ! grep -q '^level=error' log.a
	kill "$python"
}
is_refused() { curl -s "$url/readyz" | grep -qa forged; }

@test "dlock: who, ls and doctor print names safely" {
	export DLOCK_STORE=$PWD/locks
	mkfifo hold
	dlock --show-command "l$evil" sh -c 'echo >ready; read -r _ <hold' "$evil" 3>&- &
	wait_for 60 test -s ready
	table 31mred dlock ls
	table 31mred dlock who "l$evil"
	show 31mred dlock ls --json
	show 31mred dlock who "l$evil" --json
	echo >hold
	wait $!
	export DLOCK_STORE=$PWD/x$evil
	table 31mred dlock doctor
}

# If the holder is not a dlock, even the member names of its JSON object are untrusted.
@test "dlock: watch prints names safely" {
	start_raftd
	export DLOCK_STORE=$RAFTD_STORE
	local id watch
	id=$(raftctl session create)
	curl -sf -X PUT -d '{"a'"$evil"'":"b"}' "$RAFTD_STORE/v1/kv/dlock%2Fjob?acquire=$id"
	script -qefc 'dlock watch job' seen </dev/null >/dev/null 3>&- &
	watch=$!
	wait_for 60 grep -qa taken seen
	kill "$watch"
	wait_for 60 gone "$watch"
	grep -qa 31mred seen
	is_plain seen
}

@test "sagarun: the output of a step is printed safely" {
	export SAGARUN_STORE=$PWD/store
	evlog init store
	said=$'\e[31mred\xc2\x9b31m\xe2\x80\xae\xff'
	jq -n --arg run "printf '%s\n' '$said'; exit 9" \
	    '{saga: "s", steps: [{id: "a", run: $run}]}' >s.json
	run -1 sagarun run s.json -i one
	table '[31mred' sagarun status one
	table '[31mred' sagarun log one
	table '[31mred' sagarun plan s.json
	show '[31mred' sagarun status one --json
}

@test "chordctl: keys and values are printed safely" {
	chordd --dev --listen 127.0.0.1:0 --port-file port 2>log 3>&- &
	nodes+=($!)
	wait_for 60 test -s port
	CHORDD_STORE=http://127.0.0.1:$(<port)
	export CHORDD_STORE
	wait_for 60 chordctl put "n$evil" "v$evil"
	show 31mred chordctl ls
	show 31mred chordctl ls --json
	show 31mred chordctl get "n$evil" --json
	show 31mred chordctl get "none$evil"
	[ "$(chordctl ls)" = "n$evil" ]
}

@test "guards: the name of a failed command is printed safely" {
	table 31mred backoff -- "x$evil"
	table 31mred deadline 10m -- "x$evil"
	export BREAKER_STORE=$PWD/breakers
	breaker trip a
	table 31mred breaker -N a -- "x$evil"
}

@test "wide and combining characters do not shift the columns of a table, in any locale" {
	local locale
	export DLOCK_STORE=$PWD/locks
	for locale in -uLANG LANG=C LC_ALL=POSIX LANG=C.UTF-8; do
		dlock 日本語 dlock $'e\xcc\x81te\xcc\x81' dlock abcdefgh \
		    env -uLC_ALL -uLC_CTYPE "$locale" dlock ls >table
		grep -q '^abcdefgh  [^ ]' table
		grep -q '^日本語    [^ ]' table
		grep -q $'^e\xcc\x81te\xcc\x81       [^ ]' table
	done
}

@test "a table fits the terminal, and no cell is truncated" {
	local name
	use_noon_zone
	name=$(printf 'nightly-%.0s' {1..9})
	vigil -s runs run "$name" 1d -- false || :
	vigil -s runs run short -- true
	vigil -s runs ls >wide
	grep -Eq "$name  -  .* FAILED since [0-9-]+ [0-9:]+\$" wide
	script -qec 'stty cols 60; vigil -s runs ls' /dev/null </dev/null | tr -d '\r' >narrow
	awk -v name="$name" 'length > 60 && $NF != name { print; exit 1 }' narrow
	# Both tables have the same words in the same order, and the columns stay aligned.
	diff <(tr -s ' \n' '\n' <wide) <(tr -s ' \n' '\n' <narrow)
	awk '/EXIT/ { at = index($0, "EXIT") } /FAILED/ { ok = substr($0, at, 1) }
	    END { exit ok != 1 }' narrow
}
