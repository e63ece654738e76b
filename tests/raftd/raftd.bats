# raftd as a process: options, data directory and shutdown.
bats_require_minimum_version 1.5.0

load lib/raftd
load ../lib/examples

setup() {
	raftd_setup
}

teardown() {
	stop_started
	raftd_teardown
}

# bats test_tags=quick
@test "acknowledged writes survive kill -9 and a restart" {
	start_raftd --data d
	for i in 1 2 3; do
		[ "$(answer PUT "/v1/kv/k$i" 200 -d "value $i")" = true ]
	done
	kill -9 "$raftd"
	wait "$raftd" || :
	start_raftd --data d
	[ "$(answer GET '/v1/kv/k2?raw' 200)" = "value 2" ]
	[ "$(answer GET '/v1/kv/?keys' 200)" = '["k1","k2","k3"]' ]
	[ "$(stat -c %a d)" = 700 ]
	[ "$(stat -c %a d/identity)" = 600 ]
	# The lock is protected from systemd-tmpfiles, and scripts can lock the directory.
	[ -k d/lock ]
	flock -n d true
}

@test "on SIGTERM raftd finishes the writes in progress and exits 0" {
	start_raftd --data d
	answer PUT /v1/kv/k 200 -d v
	kill "$raftd"
	exits_with 0 wait "$raftd"
	start_raftd --data d
	[ "$(answer GET '/v1/kv/k?raw' 200)" = v ]
}

# bats test_tags=quick
@test "--dev leaves nothing behind" {
	mkdir tmp
	TMPDIR=$PWD/tmp start_raftd
	[ "$(find tmp -mindepth 1 -maxdepth 1 -name 'raftd-*' | wc -l)" = 1 ]
	answer PUT /v1/kv/k 200 -d v
	kill "$raftd"
	exits_with 0 wait "$raftd"
	[ -z "$(ls tmp)" ]
}

@test "shutdown aborts a blocking query instead of waiting for it" {
	start_raftd
	answer GET /v1/kv/k 404
	index=$(header X-Consul-Index)
	curl -s --max-time 60 "$url/v1/kv/k?index=$index&wait=10m" >waited 3>&- &
	waiter=$!
	wait_for 20 waits_for_one
	kill "$raftd"
	exits_with 0 wait "$raftd"
	got=0
	wait "$waiter" || got=$?
	[ "$got" -ne 0 ]
}

waits_for_one() {
	curl -s "$url/metrics" | grep -q '^raftd_waiting_watches 1$'
}

@test "raftd survives clients that disconnect before they have read the reply" {
	start_raftd
	head -c 500000 /dev/zero | answer PUT /v1/kv/large 200 --data-binary @-
	port=$(<port)
	for ((i = 0; i < 20; i++)); do
		exec {client}<>"/dev/tcp/127.0.0.1/$port"
		printf 'GET /v1/kv/large HTTP/1.1\r\nHost: x\r\n\r\n%.0s' {1..5} >&"$client"
		exec {client}>&-
	done
	answer GET /v1/kv/none 404
}

# bats test_tags=quick
@test "a directory in use exits 75, and a directory of another version exits 78" {
	start_raftd --data d
	run -75 --separate-stderr raftd --data d --listen unix:s
	[[ $stderr == "raftd: another raftd uses 'd'" ]]
	kill "$raftd"
	wait "$raftd"
	sed -i 's/^raftd 1/raftd 2/' d/identity
	run -78 --separate-stderr raftd --data d --listen unix:s
	[[ $stderr == "raftd: 'd/identity' has an unsupported format version"*" version 1" ]]
	printf 'raftd 1\ncluster 1\n' >d/identity
	run -78 raftd --data d --listen unix:s
}

@test "raftd exits with an error if its --listen address is in use, non-local or invalid" {
	start_raftd
	run -75 --separate-stderr raftd --dev --listen "${url#http://}"
	for address in 0.0.0.0:0 192.0.2.1:8500 '[::]:0' example.org:80; do
		run -78 --separate-stderr raftd --dev --listen "$address"
		[[ $stderr == *"requires a cluster key"* ]]
	done
	for address in 127.0.0.1 127.0.0.1:x 127.0.0.1:70000; do
		run -64 raftd --dev --listen "$address"
	done
	run -64 raftd --dev --data d
	run -64 raftd --dev operand
	for timeout in 99ms 2m x; do
		run -64 --separate-stderr raftd --dev --election-timeout "$timeout"
	done
}

@test "--check validates the options without creating the data directory" {
	run -0 raftd --check --data d --listen 127.0.0.1:8500
	[ ! -e d ]
	run -78 raftd --check --listen 0.0.0.0:8500
}

@test "a damaged log exits 8 with file and offset, and nothing is changed" {
	start_raftd --data d
	for i in {1..20}; do
		answer PUT "/v1/kv/k$i" 200 -d "value $i"
	done
	kill "$raftd"
	wait "$raftd"
	log=$(echo d/log/*1.wal)
	at=$(grep -abo 'value 3' "$log" | head -n 1 | cut -d: -f 1)
	printf X | dd of="$log" bs=1 seek="$at" conv=notrunc status=none
	cp "$log" before
	run -8 --separate-stderr raftd --data d --listen unix:s
	[[ $stderr == *0000000000000001.wal* ]]
	cmp before "$log"
}

serves_on_a_socket() {
	rm -f port
	raftd --dev --listen unix:s --port-file port 2>>log 3>&- &
	nodes+=($!)
	wait_for 60 test -e port
	[ "$(<port)" = 0 ]
	[ "$(stat -c %a s)" = 600 ]
	[ "$(curl -s --unix-socket s http://x/v1/status/leader)" = '"unix:s"' ]
	kill -9 $!
	wait $! || :
}

@test "a unix socket is served with mode 0600, and a stale socket is replaced" {
	serves_on_a_socket
	[ -S s ]
	serves_on_a_socket
}

@test "raftd notifies a service manager when it is ready and when it stops" {
	needs socat
	socat -u UNIX-RECV:notify - >states 3>&- &
	started $!
	wait_for 20 test -S notify
	NOTIFY_SOCKET=notify start_raftd
	wait_for 20 grep -qx READY=1 states
	kill "$raftd"
	exits_with 0 wait "$raftd"
	wait_for 20 grep -q ^READY=1STOPPING=1 states # socat joins the datagrams.
}

@test "the examples in raftd(8) work as documented" {
	run_examples "$BATS_TEST_DIRNAME/../../man/raftd.8"
}
