#!/bin/bash
# Compares raftd with etcd: through etcd's JSON gateway with the same client (wrk, raftd.lua), and
# over gRPC with etcd's own client (etcd_grpc.go).  Both run all nodes on this machine, call
# fdatasync on a majority before they reply, and serve linearizable reads.  Values are unique and
# have 256 bytes.  raftd's HTTP stack without Raft (http_bare.c) shows the upper bound that the disk
# and the loopback allow.  `make bench` runs it.
#
# A second table compares a raftd that has many tokens with one that has none, and with etcd with
# as many users and roles.  The load uses one token or user, which may write only its own prefix.
#
# ROUNDS=3                  each round measures all servers in turn; figures are medians
# SECONDS_EACH=1            the duration of each measurement
# NODES="1 3"               cluster sizes
# CONNECTIONS="256 64 1"    client connections; most first, as their writes create the keys to read
# TOKENS=1000               tokens and users in the second table; 0 omits the table
# SEALED=1                  raftd's nodes have a cluster key, and encrypt their links
# QUICK=1                   a smoke run: one round, one node
#
# Timings are not checked: the exit status is 0 unless something failed to run.
# shellcheck disable=SC1091,SC2034,SC2154 # the files of tests/lib set and look at more
set -u -o pipefail

[ -z "${QUICK-}" ] || : "${ROUNDS:=1}" "${NODES:=1}"
: "${ROUNDS:=3}" "${SECONDS_EACH:=1}" "${NODES:=1 3}" "${CONNECTIONS:=256 64 1}"
: "${TOKENS:=1000}" "${TMPDIR:?is set by scripts/with-build}"

scripts/deps bench || exit
# The program is cached, because compiling etcd's client takes half a minute.
grpc=$B/tests/bench/etcd_grpc
if [ ! "$grpc" -nt tests/raftd/bench/etcd_grpc.go ]; then
	# etcd 3.5 has moved the client's package.
	package=etcd/client/v3
	[ -d /usr/share/gocode/src/go.etcd.io/$package ] || package=etcd/clientv3
	sed "s,etcd/clientv3,$package," tests/raftd/bench/etcd_grpc.go >"$grpc.go"
	GO111MODULE=off GOPATH=/usr/share/gocode GOCACHE=$TMPDIR/go \
	    go build -o "$grpc" "$grpc.go" || exit
fi
lua=$PWD/tests/raftd/bench/raftd.lua
source tests/raftd/lib/raftd.bash && source tests/dlock/lib/etcd.bash || exit

dir=$TMPDIR/bench-raftd
mkdir -p "$dir/result" && cd "$dir" || exit
nodes=() etcd_pids=() bare=
declare -A address=() pid_of=()
tidy_up() {
	[ -z "$bare" ] || stop "$bare"
	stop_etcd
	raftd_teardown
	cd / && rm -rf "$dir"
}
trap tidy_up EXIT

if [ -n "${SEALED-}" ]; then
	raftctl keygen key || exit
	export SHOAL_KEY_FILE=$dir/key
fi

die() {
	echo "raftd.sh: $*" >&2
	exit 1
}
# median FILE COLUMN: prints the median of a column of a result file.
median() {
	sort -g -k "$2,$2" "result/$1" |
	    awk -v column="$2" '{ v[NR] = $column } END { print v[int((NR + 1) / 2)] }'
}
# errors FILE: prints the total number of errors in all rounds.
errors() { awk '{ n += $4 } END { print n }' "result/$1"; }
# ratio FILE FILE: prints the median of the per-round throughput ratios of two servers.
ratio() {
	paste "result/$1" "result/$2" | awk '{ print $1 / $5 }' >result/ratio
	median ratio 1
}

# load SIDE ADDRESS put|get CONNECTIONS FILE [AUTHORIZATION]: runs wrk against raftd or etcd (SIDE),
# and appends the figures to the result file.
run=0
load() {
	local line
	run=$((run + 1))
	line=$(wrk -t 1 -c "$4" -d "${SECONDS_EACH}s" -s "$lua" "http://$2" -- "$1" "$3" "$run" \
	    "${@:6}") || die "wrk: $line"
	tail -n 1 <<<"$line" >>"result/$5"
}

# load_grpc put|get CONNECTIONS FILE: measures etcd over gRPC, and appends the figures to the result
# file.
load_grpc() {
	run=$((run + 1))
	"$grpc" "$theirs" "$1" "$2" "$SECONDS_EACH" "$run" >>"result/$3" || die "etcd_grpc failed"
}

# These read a member's log length, leader changes, bytes written and peak memory.
raftd_metric() { curl -sS "http://$ours/metrics" | awk -v n="raftd_$1" '$1 == n { print $2 }'; }
etcd_metric() { curl -sS "http://$theirs/metrics" | awk -v n="etcd_$1" '$1 == n { print $2 }'; }
written() { awk '$1 == "write_bytes:" { print $2 }' "/proc/$1/io"; }
peak_mib() { awk '$1 == "VmHWM:" { printf "%.0f", $2 / 1024 }' "/proc/$1/status"; }

# state FILE: saves the counters of both leaders.  It runs before and after the measurements.
state() {
	{
		raftd_metric raft_last_index
		raftd_metric raft_leader_changes_total
		written "$our_pid"
		etcd_ask "$their_number" /v3/maintenance/status '{}' | jq -r .raftIndex
		etcd_metric server_leader_changes_seen_total
		written "$their_pid"
	} | paste -sd ' ' >"result/$1"
}

# ---- The table.

# three COLUMN FORMAT FILE...: prints the median of each file, separated by slashes.
three() {
	local column=$1 format=$2 file
	shift 2
	for file; do median "$file" "$column"; done |
	    awk -v format="$format" '{ printf format "\n", $1 }' | paste -sd /
}
# row NODES CONNECTIONS OP: prints one row of the result table.
row() {
	local a=raftd-$1-$2-$3 b=etcd-$1-$2-$3 c=grpc-$1-$2-$3 d=bare-$2-$3
	printf '%5s %5s %4s %8.0f %8.0f %6.2f %8.0f %6.2f %8.0f %6.2f %17s %16s %8s\n' \
	    "$1" "$2" "$3" "$(median "$a" 1)" "$(median "$b" 1)" "$(ratio "$a" "$b")" \
	    "$(median "$c" 1)" "$(ratio "$a" "$c")" "$(median "$d" 1)" "$(ratio "$a" "$d")" \
	    "$(three 2 %.2f "$a" "$b" "$c")" "$(three 3 %.1f "$a" "$b" "$c")" \
	    "$(errors "$a")/$(errors "$b")/$(errors "$c")"
	[[ $1 == 3 && $2 != 256 ]] || return 0
	peer_figure "$2" "$3" 'etcd, gRPC' "$c"
	[ "$2" = 1 ] || peer_figure "$2" "$3" 'etcd, JSON' "$b"
}
# peer_figure CONNECTIONS OP PEER FILE: reports the throughput of three raftd nodes beside that of
# PEER, whose results are in FILE.
peer_figure() {
	local -A units=([put]=writes [get]=reads)
	figure raftd "${units[$2]}, $1 at a time" "${units[$2]}/s" "$(median "raftd-3-$1-$2" 1)" \
	    "$3" "$(median "$4" 1)" 'without Raft' "$(median "bare-$1-$2" 1)"
}

# start_sides NODES: starts a raftd cluster and an etcd cluster of this size, and finds their
# leaders.
start_sides() {
	address=() pid_of=()
	mkdir "$1" && cd "$1" || exit
	start_cluster "$1" || die "raftd did not start"
	# The cost applies only to passwords, and the default would slow the creation of users.
	start_etcd "$1" --bcrypt-cost 4 || die "etcd did not start"
	ours=$(leader)
	our_pid=${pid_of[$ours]} ours=${address[$ours]}
	their_number=$(etcd_leader)
	their_pid=${etcd_pids[their_number]} theirs=${etcd_addresses[their_number]}
	cd ..
}

# measure NODES: runs all rounds on clusters of this size, and prints the results.
measure() {
	local n=$1 round c op
	start_sides "$n"
	state before
	for ((round = 0; round < ROUNDS; round++)); do
		for c in $CONNECTIONS; do
			for op in put get; do
				load raftd "$ours" $op "$c" "raftd-$n-$c-$op"
				load etcd "$theirs" $op "$c" "etcd-$n-$c-$op"
				load_grpc $op "$c" "grpc-$n-$c-$op"
				[ "$n" != "${NODES%% *}" ] ||
				    load raftd "127.0.0.1:$(<bare.port)" $op "$c" "bare-$c-$op"
			done
		done
	done
	state after
	for op in put get; do
		for c in $CONNECTIONS; do row "$n" "$c" $op; done
	done
	sums "$n"
	[ "$n" != 3 ] || figure raftd 'peak memory of the leader' MiB "$(peak_mib "$our_pid")" \
	    etcd "$(peak_mib "$their_pid")"
	[ "$TOKENS" = 0 ] || measure_tokens "$n" >>result/token-table
	raftd_teardown || die "raftd ended badly"
	nodes=()
	stop_etcd
}

# puts PREFIX...: prints the total number of writes in the result files with these prefixes.
puts() {
	local side
	for side; do cat "result/$side"-*-put; done |
	    awk -v s="$SECONDS_EACH" '{ n += $1 * s } END { print n }'
}
# sums NODES: prints the log entries and disk bytes per write, the peak memory and the leader
# changes of raftd and etcd.
sums() {
	paste result/before result/after | awk -v a="$(puts "raftd-$1")" \
	    -v b="$(puts "etcd-$1" "grpc-$1")" -v ma="$(peak_mib "$our_pid")" \
	    -v mb="$(peak_mib "$their_pid")" '{
		printf "      entries of the log a PUT: %.2f, %.2f;", ($7 - $1) / a, ($10 - $4) / b
		printf " bytes to disk a PUT: %.0f, %.0f\n", ($9 - $3) / a, ($12 - $6) / b
		printf "      memory of the leader at most: %d, %d MiB (1/%.1f)", ma, mb, mb / ma
		printf "; changes of leader: %d, %d\n", $8 - $2, $11 - $5
	}'
}

# ---- Tokens.

# start_raftd_with_tokens NODES: starts another cluster.  Sets $guarded to the address of its
# leader, and $token to the token for the load.
start_raftd_with_tokens() {
	local i
	address=() pid_of=()
	mkdir "$1-tokens" && cd "$1-tokens" || exit
	start_cluster "$1" || die "raftd did not start"
	guarded=${address[$(leader)]}
	token=$(raftctl -s "http://$guarded" token add bench --write bench/) || exit
	for ((i = 1; i < TOKENS; i++)); do
		raftctl -s "http://$guarded" token add "team$i" --write "team$i/" >/dev/null || exit
	done
	cd ..
}

# Prints a curl configuration that creates etcd's users, each with a role for its own prefix.
etcd_user_requests() {
	jq -nr --arg url "http://$theirs/v3/auth" --argjson count "$TOKENS" '
	    def post(path; body): "url \($url)/\(path)\ndata \(body | tojson | tojson)\nfail";
	    [("root", "bench", "team\(range(1; $count))") as $name |
	        post("user/add"; {$name, password: "secret"}), post("role/add"; {$name}),
	        post("role/grant"; {$name, perm: {permType: "READWRITE",
	            key: ("\($name)/" | @base64), range_end: ("\($name)0" | @base64)}}),
	        post("user/grant"; {user: $name, role: $name})] +
	    [post("enable"; {})] | join("\nnext\n")'
}

# etcd's tokens expire after five idle minutes, so each measurement gets a new token.
etcd_token() {
	etcd_ask "$their_number" /v3/auth/authenticate '{"name":"bench","password":"secret"}' |
	    jq -r .token
}

# token_row NODES CONNECTIONS OP: prints one row of the second table.
token_row() {
	local a=tokens-$1-$2-$3 file failed
	printf '%5s %5s %4s %8.0f' "$@" "$(median "$a" 1)"
	failed=$(errors "$a")
	for file in {open,users,grpc_users}-"$1-$2-$3"; do
		printf ' %8.0f %6.2f' "$(median "$file" 1)" "$(ratio "$a" "$file")"
		failed+=/$(errors "$file")
	done
	printf ' %8s\n' "$failed"
	[[ $1 == 3 && $2 != 256 ]] || return 0
	local -A units=([put]=writes [get]=reads)
	figure raftd "${units[$3]} with $TOKENS tokens, $2 at a time" "${units[$3]}/s" \
	    "$(median "$a" 1)" \
	    'etcd, gRPC' "$(median "grpc_users-$1-$2-$3" 1)" \
	    'without tokens' "$(median "open-$1-$2-$3" 1)"
}

# measure_tokens NODES: prints the rows of the second table.  It enables authentication in the
# running etcd, and measures the running raftd again, so that all sides share each round.
measure_tokens() {
	local n=$1 round c op
	start_raftd_with_tokens "$n"
	etcd_user_requests | curl -sS --fail-early -K - >/dev/null || die "etcd refused the users"
	for ((round = 0; round < ROUNDS; round++)); do
		for c in $CONNECTIONS; do
			for op in put get; do
				load raftd "$guarded" $op "$c" "tokens-$n-$c-$op" "Bearer $token"
				load raftd "$ours" $op "$c" "open-$n-$c-$op"
				load etcd "$theirs" $op "$c" "users-$n-$c-$op" "$(etcd_token)"
				ETCD_USER=bench ETCD_PASSWORD=secret \
				    load_grpc $op "$c" "grpc_users-$n-$c-$op"
			done
		done
	done
	for op in put get; do
		for c in $CONNECTIONS; do token_row "$n" "$c" $op; done
	done
}

# ---- The upper bounds of this machine.

http_bare bare.data bare.port &
bare=$!
wait_for 60 test -e bare.port

echo "# $(raftd --version), defaults; $(etcd --version | head -n 1), defaults; $(nproc) processors"
[ -z "${SEALED-}" ] || echo "# raftd's nodes seal what they say to each other"
echo "# load of the machine by others: $(cut -d ' ' -f 1-3 /proc/loadavg)"
mkdir floor
read -r limit p50 p99 <<<"$(wal_append filled floor 300 1 256)"
echo "# fdatasync of 256 bytes in a file full of zeros: $limit/s, p50 $p50 us, p99 $p99 us"
echo "# etcd: its JSON gateway; grpc: its own protocol; bare: raftd's stack without Raft, one node"
echo "# after a rate: raftd's by that one; p50, p99 and failed requests of raftd/etcd/grpc"
printf '%5s %5s %4s %8s %8s %6s %8s %6s %8s %6s %17s %16s %8s\n' \
    nodes conns op raftd/s etcd/s '' grpc/s '' bare/s '' 'p50 ms' 'p99 ms' failed
for n in $NODES; do measure "$n"; done
for n in $NODES; do
	[ -e "result/raftd-$n-1-put" ] || continue
	printf '%s node(s): a single writer has %.0f%% of what fdatasync alone allows\n' \
	    "$n" "$(median "raftd-$n-1-put" 1 | awk -v n="$limit" '{ print 100 * $1 / n }')"
done
if [ "$TOKENS" != 0 ]; then
	echo "# raftd with $TOKENS tokens; open: raftd without tokens; etcd and grpc: $TOKENS users"
	printf '%5s %5s %4s %8s %8s %6s %8s %6s %8s %6s %8s\n' \
	    nodes conns op raftd/s open/s '' etcd/s '' grpc/s '' failed
	cat result/token-table
fi
echo "# load of the machine at the end: $(cut -d ' ' -f 1-3 /proc/loadavg)"
