# raftctl: export, import and backups, and the commands that need no store (cluster keys and access
# tokens).
# shellcheck disable=SC2030,SC2031,SC2094 # bats runs each test in a subshell
bats_require_minimum_version 1.5.0

load "$(dirname "$(realpath "$BATS_TEST_FILENAME")")/lib/raftd"

setup() { raftd_setup; }
teardown() { raftd_teardown; }

# Fills the store with many kinds of keys and values.
fill() {
	local i
	{
		for i in $(seq 150); do
			printf '{"key":"many/%03d","value":"v%d","flags":"%d"}\n' "$i" "$i" "$i"
		done
		jq -cn '{key: "odd \" \\ \u0000 ü", value: "a\nb"}'
		echo '{"key_base64":"/w==","value_base64":"/wA=","flags":"18446744073709551615"}'
		jq -cn '{key: "large", value: ("x" * 300000)}'
	} >lines
	raftctl import lines
}

# bats test_tags=quick
@test "export and import copy the same bytes to another store" {
	start_raftd
	fill
	[ "$(raftctl ls | wc -l)" = 153 ]
	raftctl export >one
	[ "$(head -n 1 one | jq -r '.value | length')" = 300000 ]
	tail -n 1 one | cmp - <(sed -n 152p lines)
	[ "$(raftctl export many/01 | wc -l)" = 10 ]
	start_raftd
	raftctl put stays here
	raftctl import - <one
	[ "$(raftctl get stays)" = here ]
	raftctl del stays
	raftctl export | cmp - one
	# Import also accepts the output of ls --json, and a last line without a newline.
	printf '%s' "$(raftctl ls many/001 --json | sed s/v1/w/)" | raftctl import
	[ "$(raftctl get many/001)" = w ]
	run -0 raftctl export none
	[ -z "$output" ]
}

@test "an invalid line ends an import with status 65, and import reports what was written" {
	start_raftd
	local bad
	for bad in x '[]' '{}' '{"key":"a"}' '{"value":"a"}' '{"key":1,"value":"a"}' \
	    '{"key":"a","value_base64":"*"}' '{"key":"a","value":"","flags":"x"}'; do
		run -65 --separate-stderr raftctl import <<<'{"key":"k","value":"v"}'$'\n'"$bad"
		[[ $stderr == *"line 2: "*"0 entries before it were written"* ]]
	done
	run -66 raftctl import nosuchfile
	run -66 raftctl import .
}

@test "export and import round-trip the largest keys and values, with any content" {
	start_raftd
	local n=$((512 * 1024))
	head -c $n /dev/zero | raftctl put zeros -
	head -c $n /dev/zero | tr '\0' '\177' | raftctl put deletes -
	head -c $n /dev/urandom | raftctl put random -
	jq -cn '{key: ("\u0001" * 4096), value: ("\\\"" * 60000), flags: "18446744073709551615"}' |
	    raftctl import
	raftctl export >one
	raftctl del --all
	raftctl import one
	raftctl export | cmp - one
	[ "$(wc -l <one)" = 4 ]
}

# random_keys print|compare: `print` generates entries for import from $SEED.  `compare` checks that
# stdin is the export of those entries.
random_keys() {
	python3 -c 'import base64, json, os, random, sys
r = random.Random(int(os.environ["SEED"]))
def text(most):
	n = most if r.random() < 0.02 else r.randrange(1, 40)
	return bytes(r.choice(r.choice([b"ab/.%#?", range(32), range(256)])) for _ in range(n))
all = {text(4096): (b"" if r.random() < 0.1 else text(100000), r.getrandbits(r.randrange(1, 65)))
	for _ in range(300)}
if sys.argv[1] == "print":
	for key, (value, flags) in all.items():
		print(json.dumps({"key_base64": base64.b64encode(key).decode(), "flags": flags,
			"value_base64": base64.b64encode(value).decode()}))
	sys.exit()
def member(entry, name):
	plain = entry.get(name)
	return base64.b64decode(entry[name + "_base64"]) if plain is None else plain.encode()
found = [json.loads(line) for line in sys.stdin]
assert [member(e, "key") for e in found] == sorted(all)
assert all == {member(e, "key"): (member(e, "value"), int(e["flags"])) for e in found}' "$1"
}

@test "export and import round-trip any keys, values and flags" {
	export SEED=${SEED:-$RANDOM}
	echo "SEED=$SEED"
	start_raftd
	random_keys print | raftctl import
	raftctl export >one
	random_keys compare <one
	start_raftd
	raftctl import one
	raftctl export | cmp - one
}

@test "import accepts the output of 'consul kv export', whose values are in base64" {
	start_raftd
	printf '[\n\t{\n\t\t"key": "a",\n\t\t"flags": 7,\n\t\t"value": "Yg=="\n\t},\n\t{%s}\n]\n' \
	    '"key": "c/", "flags": 0, "value": ""' | raftctl import
	raftctl export | cmp - <(printf '%s\n' '{"key":"a","value":"b","flags":"7"}' \
	    '{"key":"c/","value":"","flags":"0"}')
	echo '{"key_base64":"/w==","value":"v"}' | raftctl import
	curl -sS "$url/v1/kv/?recurse" >api
	raftctl export >before
	raftctl del --all
	raftctl import api
	raftctl export | cmp - before
	# In the JSON lines format, the value is text and is not decoded as base64.
	echo '{"key":"a","flags":0,"value":"Yg=="}' | raftctl import
	[ "$(raftctl get a)" = Yg== ]
}

@test "import exits with status 65 and names the line of an oversized key or value" {
	start_raftd
	local long
	printf -v long '%04097d' 0
	{
		for i in $(seq 70); do echo "{\"key\":\"k$i\",\"value\":\"v\"}"; done
		echo "{\"key\":\"$long\",\"value\":\"v\"}"
		echo '{"key":"z","value":"v"}'
	} >lines
	run -65 --separate-stderr raftctl import lines
	[[ $stderr == "raftctl: lines: line 71: key is longer than"*"; 64 entries before it"* ]]
	[ "$(raftctl ls | wc -l)" = 64 ]
	jq -cn '{key: "a", value: "b"}, {key: "large", value: ("x" * 524289)}' >lines
	run -65 --separate-stderr raftctl import lines
	[[ $stderr == *"lines: line 2: "*"; 1 entry before it was written" ]]
	# This entry is too long for raftctl to buffer.
	head -c 9000000 /dev/zero | tr '\0' a >lines
	run -65 --separate-stderr raftctl import lines
	[[ $stderr == *"lines: line 1: the entry is too long"* ]]
}

# bats test_tags=quick
@test "snapshot restore brings back exactly the keys that snapshot save stored" {
	start_raftd
	fill
	raftctl export >before
	raftctl snapshot save backup
	[ "$(stat -c %a backup)" = 600 ]
	run -0 raftctl snapshot verify backup
	[ "$(jq -r .keys <<<"$output")" = 153 ]
	raftctl del --all
	raftctl put new 1
	raftctl snapshot restore backup
	raftctl export | cmp - before
	[ "$(ls)" = "$(printf '%s\n' backup before lines log port)" ]
}

@test "snapshot save writes through a symlink, pipe or device instead of replacing it" {
	start_raftd
	raftctl put k v
	mkdir nas
	raftctl snapshot save nas/kv
	cp nas/kv old
	ln -s nas/kv backup
	raftctl snapshot save backup --keep 2
	[ -L backup ]
	[ "$(raftctl snapshot verify nas/kv | jq -r .keys)" = 1 ]
	cmp nas/kv.1 old
	raftctl snapshot save - >piped
	mkfifo fifo
	raftctl snapshot save fifo 3>&- &
	raftctl snapshot verify fifo >/dev/null
	exits_with 0 wait $!
	[ -p fifo ]
	run -74 raftctl snapshot save /dev/full
	run -73 raftctl snapshot save - --keep 2
	[ ! -e ./- ]
	raftctl del k
	raftctl snapshot restore - < <(cat piped)
	[ "$(raftctl get k)" = v ]
	run -65 raftctl snapshot restore - < <(head -c 200 piped)
}

@test "the memory of export and of a backup does not grow with the store" {
	[ -z "$SHOAL_SAN" ] || skip 'by design: a sanitizer takes more memory itself'
	start_raftd
	local i
	for i in $(seq 40); do head -c 500000 /dev/urandom | raftctl put "k$i" -; done
	(
		ulimit -d 12000 # KiB; the store holds 20 MB
		raftctl export >keys
		raftctl ls --json >entries
		raftctl snapshot save backup
	)
	[ "$(wc -l <keys)" = 40 ]
	[ "$(wc -l <entries)" = 40 ]
	raftctl snapshot verify backup
}

@test "a Consul backup is refused, with advice on how to move the keys" {
	python3 -c 'import http.server
class Consul(http.server.BaseHTTPRequestHandler):
	def do_GET(self):
		is_backup = self.path == "/v1/snapshot"
		self.send_response(200 if is_backup else 404)
		self.end_headers()
		self.wfile.write(b"a state of its own" if is_backup else b"")
	def log_message(self, *_): pass
server = http.server.HTTPServer(("127.0.0.1", 0), Consul)
print(server.server_address[1], flush=True)
server.serve_forever()' >other 3>&- &
	local consul=$!
	wait_for 30 test -s other
	run -78 --separate-stderr raftctl -s "http://127.0.0.1:$(<other)" snapshot save backup
	kill "$consul"
	[[ $stderr == *"not a raftd server"*"'raftctl export' and 'import'"* && ! -e backup ]]
}

@test "export exits with status 69 if the server sends an oversized entry" {
	python3 -c 'import socket
s = socket.socket(); s.bind(("127.0.0.1", 0)); s.listen()
print(s.getsockname()[1], flush=True)
while True:
	c = s.accept()[0]
	if b"/v1/session/list" in c.recv(9999):
		c.sendall(b"HTTP/1.1 200 OK\r\nConnection: close\r\nContent-Length: 2\r\n\r\n[]")
		continue
	c.sendall(b"HTTP/1.1 200 OK\r\nX-Consul-Index: 1\r\nContent-Length: 99999999\r\n\r\n")
	try: c.sendall(b"[{\"Key\":\"" + b"x" * 9000000)
	except OSError: pass' >other 3>&- &
	local server=$!
	wait_for 30 test -s other
	run -69 --separate-stderr raftctl -s "http://127.0.0.1:$(<other)" export
	kill "$server"
	[[ $stderr == *"an entry has more than"* ]]
}

@test "--keep keeps the given number of backups, newest first" {
	start_raftd
	local i
	for i in 1 2 3 4; do
		raftctl put k "$i"
		raftctl snapshot save backup --keep 3
	done
	[ "$(ls -d backup*)" = "$(printf '%s\n' backup backup.1 backup.2)" ]
	for i in 4:backup 3:backup.1 2:backup.2; do
		raftctl snapshot restore "${i#*:}"
		[ "$(raftctl get k)" = "${i%%:*}" ]
	done
	# Simulate a save that was killed, or ran out of space, before renaming the new backup.
	mv backup.1 backup.2
	ln backup backup.1
	cp backup.2 third
	raftctl snapshot save backup --keep 3
	cmp backup.2 third
}

@test "a damaged backup exits with status 65, and nothing is restored from it" {
	start_raftd
	raftctl put k v
	raftctl snapshot save backup
	head -c -9 backup >short
	# Flip a checksum bit: a flipped bit in compressed data may not change the content.
	cp backup flipped
	flip_bit flipped $(($(stat -c %s backup) - 8))
	echo no gzip >text
	: >empty
	local file
	for file in short flipped text; do
		run -65 --separate-stderr raftctl snapshot verify $file
		[[ -z $output && $stderr == *"'$file'"* ]]
		run -65 raftctl snapshot restore $file
	done
	run -66 raftctl snapshot restore empty
	run -66 raftctl snapshot verify none
	[ "$(raftctl get k)" = v ]
}

@test "a save that fails leaves the last backup and no other file" {
	start_raftd
	raftctl snapshot save backup
	cp backup same
	run -69 raftctl -s "unix:$PWD/nowhere" snapshot save backup
	cmp backup same
	run -73 raftctl snapshot save none/backup
	[ "$(ls)" = "$(printf '%s\n' backup log port same)" ]
}

# bats test_tags=quick
@test "keygen generates a new key each time, and never overwrites a file" {
	[[ $(raftctl keygen) =~ ^[0-9a-f]{64}$ ]]
	[ "$(raftctl keygen)" != "$(raftctl keygen)" ]
	umask 000
	raftctl keygen key
	[ "$(stat -c '%a %s' key)" = '600 65' ]
	cp key same
	run -73 raftctl keygen key
	cmp key same
	run -74 bash -c 'raftctl keygen >/dev/full'
}

# bats test_tags=quick
@test "an added access token grants access, and a removed token does not" {
	raftctl token add me write --file tokens >token
	raftctl token add reader read --file tokens >other
	[ "$(stat -c %a tokens)" = 600 ]
	[ "$(raftctl token ls --file tokens)" = $'me\twrite\nreader\tread' ]
	run ! grep -qf token tokens
	run -1 raftctl token add me read --file tokens
	chmod 600 token other
	start_raftd --token-file tokens
	SHOAL_TOKEN_FILE=token raftctl put k v
	[ "$(SHOAL_TOKEN_FILE=other raftctl get k)" = v ]
	SHOAL_TOKEN_FILE=other run -77 raftctl put k w
	echo '# a remark' >>tokens
	raftctl token rm me --file tokens
	SHOAL_TOKEN_FILE=token run -77 raftctl get k
	run -1 --separate-stderr raftctl token rm me --file tokens
	[ "$stderr" = "raftctl: no token 'me'" ]
	[[ $(<tokens) == read*reader$'\n# a remark' ]]
}

# bats test_tags=quick
@test "elect runs a command on one candidate at a time" {
	start_raftd
	raftctl elect job -- sh -c 'echo begun >>one; until [ -e go ]; do sleep 0.02; done' 3>&- &
	local first=$!
	wait_for 60 test -s one
	run -75 raftctl elect job -w 50ms -- touch never
	[ ! -e never ]
	raftctl elect job --ttl 20s -- sh -c 'echo "$DLOCK_TOKEN" >two' 3>&- &
	local second=$!
	touch go
	exits_with 0 wait "$first"
	exits_with 0 wait "$second"
	[[ $(<two) =~ ^[0-9]+$ ]]
	run -7 raftctl elect job -- sh -c 'exit 7'
	run -7 raftctl elect who -- sh -c 'exit 7' # "who" is also a verb of dlock.
}

@test "usage errors of the data verbs exit with status 64" {
	assert_usage_errors raftctl <<-'END'
		export a b
		import a b
		snapshot
		snapshot save
		snapshot save ''
		snapshot make x
		snapshot save x --keep 0
		snapshot verify x --keep 3
		keygen a b
		keygen -s x
		token
		token ls --read a/
		token add a
		token add a/b read
		token add a --write shop
		token add a --write ''
		token add a --write dlock/
		token add a --write 'a/ b/'
		token add a --write a/ b/
		token add a --write a/,b/
		token add a --admin --read a/
		token make --file x
		token add a --file x
		token add a all --file x
		token add 'a b' read --file x
		token rm --file x
		elect
		elect a
		elect -- true
		elect a --ttl x -- true
		elect a --timeout 1s -- true
	END
}
