#!/bin/bash
# Measures how very large requests delay other clients.  Three nodes hold many keys, and a follower
# gets a small write every 20 ms.  Meanwhile the script runs a ?recurse, an export, a prefix watch,
# transactions with get-tree and delete-tree, `del --all` and a restore.  `make bench` runs it.
#
# KEYS=1000000   the number of keys
# ONLY=REGEX     only the cases with matching names
# QUICK=1        a smoke run: 100,000 keys
#
# Timings are not checked: the exit status is 0 unless something failed to run.
# shellcheck disable=SC1091,SC2034,SC2154 # the files of tests/lib set and look at more
set -u -o pipefail

[ -z "${QUICK-}" ] || : "${KEYS:=100000}"
: "${KEYS:=1000000}"
: "${TMPDIR:?is set by scripts/with-build}"

source tests/raftd/lib/raftd.bash || exit
dir=$TMPDIR/bench-raftd-large
mkdir -p "$dir" && cd "$dir" || exit
nodes=()
declare -A address=() pid_of=()
trap 'raftd_teardown; cd / && rm -rf "$dir"' EXIT

die() {
	echo "raftd_large.sh: $*" >&2
	exit 1
}

# longest: prints the longest event loop iteration of any node so far, in milliseconds.
longest() {
	local name
	for name in "${!address[@]}"; do
		curl -s -m 60 "http://${address[$name]}/metrics"
	done | awk '/^raftd_loop_turn_longest_seconds/ && $2 > max { max = $2 }
	    END { printf "%.1f", 1000 * max }'
}
term() { status_of a .Term; }

# beside NAME COMMAND...: reports the slowest write from 1 s before the command to 1 s after it.
beside() {
	local name=$1 term writer
	shift
	[[ $name =~ ${ONLY-} ]] || return 0
	term=$(term)
	curl -s --rate 50/s -X PUT -d x -w '%{stderr}%{time_total}\n' \
	    "http://$follower/v1/kv/small/[1-100000]" >/dev/null 2>slow &
	writer=$!
	sleep 1
	"$@" >/dev/null || die "$name failed"
	sleep 1
	kill "$writer"
	wait "$writer"
	printf '%-28s %8.0f %8.0f %10s %8d\n' "$name" \
	    "$(sort -g slow | awk '{ v[NR] = 1000 * $1 } END { print v[int((NR + 1) / 2)] }')" \
	    "$(sort -g slow | awk 'END { print 1000 * $1 }')" "$(longest)" \
	    $(($(term) - term))
	figure 'large requests' "$name" ms "1000 * $(sort -g slow | tail -n 1)"
}

watch_changes() {
	local i
	raftctl -s "http://$leads" watch many/ >told &
	for i in 1 2 3 4 5; do
		sleep 0.5
		raftctl -s "http://$leads" put "many/change$i" x || return
	done
	kill $!
}

# txn ADDRESS STATUS VERB KEY...: runs a transaction, and fails unless the reply has that status.
txn() {
	local ops
	printf -v ops '{"KV":{"Verb":"%s","Key":"%s"}},' "${@:3}"
	[ "$(curl -sS -o /dev/null -w '%{http_code}' -X PUT -d "[${ops%,}]" \
	    "http://$1/v1/txn")" = "$2" ]
}
# These prefixes have 300,000 keys, which nearly fill the largest possible result.
trees=(get-tree many/00 get-tree many/01 get-tree many/02)
too_many=(get-tree many/ get-tree many/ get-tree many/ get-tree many/)

start_cluster 3 || die "no cluster"
leads=${address[$(leader)]}
follower=$(printf '%s\n' "${address[@]}" | grep -vxF "$leads" | head -n 1)
seq "$KEYS" | awk '{ printf "{\"key\":\"many/%07d\",\"value\":\"value %d\"}\n", $1, $1 }' |
    raftctl -s "http://$leads" import || die "import failed"
raftctl -s "http://$leads" snapshot save backup || die "save failed"

echo "$KEYS keys; a write every 20 ms, in ms; the longest turn of a loop since the start, in ms"
printf '%-28s %8s %8s %10s %8s\n' "beside" median slowest turn terms
beside nothing sleep 3
beside '?recurse' curl -sS "http://$leads/v1/kv/?recurse"
beside export raftctl -s "http://$leads" export
beside 'watch PREFIX/' watch_changes
beside 'snapshot save' raftctl -s "http://$leads" snapshot save again
beside get-tree txn "$leads" 200 "${trees[@]}"
beside 'get-tree and set' txn "$leads" 200 "${trees[@]}" set one
beside 'get-tree and set, follower' txn "$follower" 200 "${trees[@]}" set two
((KEYS < 100000)) || beside 'get-tree, too large' txn "$leads" 500 "${too_many[@]}" set three
beside 'delete-tree, rolled back' txn "$leads" 409 delete-tree many/ get absent
beside 'del --all' raftctl -s "http://$leads" del --all
beside 'snapshot restore' raftctl -s "http://$leads" snapshot restore backup
beside 'restore over all' raftctl -s "http://$leads" snapshot restore backup
beside 'delete-tree and set' txn "$leads" 200 delete-tree many/ set four
