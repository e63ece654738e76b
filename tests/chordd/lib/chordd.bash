# chordd: starts and stops rings for the tests of chordd and chordctl.
#
# bats: load lib/chordd
#       setup() { chordd_setup; }      enters the test's directory
#       teardown() { chordd_teardown; }
#
# Node N is on 127.0.0.N, so the other nodes treat it as a separate machine.  Its directory is dN,
# and its log is logN.

# shellcheck source=tests/lib/common.bash
source "${BASH_SOURCE[0]%/*}/../../lib/common.bash"

chordd_setup() {
	cd "$BATS_TEST_TMPDIR" || return
	declare -ga pid=() address=()
}

# Stops all remaining nodes at once, and fails if a node exits with a nonzero status.
chordd_teardown() {
	local i code bad=0
	for i in "${!pid[@]}"; do
		wake "${pid[i]}"
		kill "${pid[i]}" 2>/dev/null || :
	done
	for i in "${!pid[@]}"; do
		code=0
		wait "${pid[i]}" || code=$?
		[ "$code" -eq 0 ] || {
			echo "node $i ended with $code:"
			tail -n 30 "log$i"
			bad=1
		}
	done
	return "$bad"
}

# start_node N [OPTION...]: starts node N and waits until it listens.  By default, later nodes join
# through the first node.
start_node() {
	local i=$1 join=() port=${address[$1]-}
	port=${port##*:}
	shift
	rm -f "port$i"
	[ ${#address[@]} -eq 0 ] || [[ " $* " == *" --join "* ]] || join=(--join "$(first_address)")
	[[ " $* " != *" --dev "* ]] || join=()
	[[ " $* " == *" --dev "* || " $* " == *" --data "* ]] || set -- --data "d$i" "$@"
	[[ " $* " == *" --listen "* ]] || set -- --listen "127.0.0.$i:${port:-$(free_port)}" "$@"
	chordd --port-file "port$i" --leave-timeout 10s "${join[@]}" "$@" 2>>"log$i" 3>&- &
	pid[i]=$!
	wait_for 60 listens_or_ended "$i" || return
	[ -e "port$i" ] || {
		cat "log$i" >&2
		return 1
	}
	address[i]=127.0.0.$i:$(<"port$i")
}
listens_or_ended() { [ -e "port$1" ] || gone "${pid[$1]}"; }
# set_address N ADDRESS: makes the next start of node N use the port of this address.
set_address() { address[$1]=$2; }
first_address() { echo "${address[@]::1}"; }

# start_ring N [OPTION...]: starts N nodes and waits until they form a healthy ring.
start_ring() {
	local n=$1 i
	shift
	for ((i = 1; i <= n; i++)); do
		start_node "$i" "$@" || return
	done
	use_all
	wait_for_ring -q
}

# Waits until all running nodes are members of a healthy ring.  Without --nodes, the check passes
# while a node is still joining, as soon as the other nodes can hold all copies.
wait_for_ring() { chordctl check -w 60s --nodes ${#pid[@]} "$@"; }

# Points clients at the running nodes, up to the 16 that a store's URL may name.
use_all() {
	local IFS=, some=("${address[@]::16}")
	export CHORDD_STORE="http://${some[*]}"
}

# use_node N...: points clients at only these nodes.
use_node() {
	local i all=
	for i; do all+=,${address[i]}; done
	export CHORDD_STORE=http://${all#,}
}

# Nodes note a new neighbour a second after it has joined, and report only the death of a node that
# they have noted.  This waits until each node of a ring of at most nine has noted all others.
wait_for_neighbours() {
	local i j
	for i in "${!pid[@]}"; do
		for j in "${!pid[@]}"; do
			[ "$i" = "$j" ] || wait_for 60 has_noted "$i" "${address[j]}" || return
		done
	done
}

has_noted() { grep -q "a neighbour has appeared.* address=$2 " "log$1"; }

# kill_nodes N...: kills the nodes at the same moment.
kill_nodes() {
	local i all=()
	for i; do
		all+=("${pid[i]}")
	done
	kill -9 "${all[@]}"
	for i; do
		wait "${pid[i]}" || :
	done
	forget_nodes "$@"
}

# forget_nodes N...: removes nodes that have exited from the arrays and from the store's URL.
forget_nodes() {
	local i
	for i; do unset "pid[i]" "address[i]"; done
	use_all
}

# node_says N PATH: prints the reply of node N to a GET request.
node_says() { curl -sS -m 30 "http://${address[$1]}$2"; }

# http METHOD PATH STATUS [CURL-ARGUMENT...]: sends a request to node 1, and fails unless the reply
# has this status.  Prints the body, and saves the headers in the file head.
http() {
	local got
	got=$(curl -sS -m 30 -X "$1" -D head -o body -w '%{http_code}' "${@:4}" \
	    "http://${address[1]}$2")
	cat body
	[ "$got" = "$3" ] || {
		echo "$1 $2: $got, wanted $3"
		return 1
	}
}

# in_order: prints the node numbers in ring order.
in_order() { chordctl ring -o json | jq -r '.address | split(":")[0] | split(".")[3]'; }

# write_until_stopped NAME: puts NAME/1, NAME/2, ... until the file stop exists, and records each
# acknowledged write in acked.NAME.
write_until_stopped() {
	local i=0
	until [ -e stop ]; do
		i=$((i + 1))
		! chordctl put "$1/$i" "$1.$i" 2>>trouble || echo "$1/$i $1.$i" >>"acked.$1"
	done
}

# nothing_lost: succeeds if every acknowledged write can be read.
nothing_lost() {
	local key value lost=0
	while read -r key value; do
		[ "$(chordctl get "$key")" = "$value" ] || {
			echo "lost: $key"
			lost=1
		}
	done < <(cat acked.*)
	return "$lost"
}
count_acked() { cat acked.* 2>/dev/null | wc -l; }
acked_at_least() { [ "$(count_acked)" -ge "$1" ]; }
