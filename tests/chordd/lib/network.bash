# network: runs each chordd node in its own network namespace, so that tests can split the ring.
#
# Node N is at 10.0.0.N.  Its cable ends at one of three bridges in another namespace.  Packets
# between the bridges are dropped silently.

# shellcheck source=tests/chordd/lib/chordd.bash
source "${BASH_SOURCE[0]%/*}/chordd.bash"

network_setup() {
	chordd_setup
	declare -ga namespace=() node_env=()
	needs ip nsenter
	unshare -n true 2>/dev/null || skip 'by design: only root can create network namespaces'
	chordctl keygen key
	export SHOAL_KEY_FILE=$PWD/key
	add_namespace 0
	printf 'link add part%s up type bridge\n' 1 2 3 | on 0 ip -batch -
}

network_teardown() {
	kill -9 "${pid[@]}" "${namespace[@]}" 2>/dev/null || :
	wait "${pid[@]}" "${namespace[@]}" 2>/dev/null || :
	[ -n "${BATS_TEST_COMPLETED-}" ] || tail -n 12 log* || :
}

# on N COMMAND...: runs a program on host N.
on() { nsenter -n -t "${namespace[$1]}" "${@:2}"; }
# ctl N ARGUMENT...: runs chordctl on host N against the node of that host.
ctl() { on "$1" chordctl -s "http://10.0.0.$1:8510" "${@:2}"; }

has_own_network() { [ "$(readlink "/proc/$1/ns/net")" != "$(readlink /proc/self/ns/net)" ]; }
add_namespace() {
	unshare -n tail -f --pid $$ /dev/null 3>&- &
	namespace[$1]=$!
	wait_for 60 has_own_network $!
}

add_host() {
	add_namespace "$1"
	on 0 ip link add "host$1" up master part1 type veth peer eth0 netns "${namespace[$1]}"
	printf '%s\n' "address add 10.0.0.$1/24 dev eth0" 'link set eth0 up' 'link set lo up' |
	    on "$1" ip -batch -
}

# move_hosts PART N...: connects the hosts to the bridge with this number.
move_hosts() { printf "link set host%s master part$1\n" "${@:2}" | on 0 ip -batch -; }
repair_network() { move_hosts 1 "${!address[@]}"; }

# boot N [OPTION...]: starts node N.  By default, the other nodes join through node 1.
boot() {
	local i=$1
	shift
	[ -n "${namespace[i]-}" ] || add_host "$i"
	[[ $# -gt 0 || $i = 1 ]] || set -- --join 10.0.0.1:8510
	address[i]=10.0.0.$i:8510
	nsenter -n -t "${namespace[i]}" env "${node_env[@]}" chordd --data "d$i" \
	    --listen "${address[i]}" --listen 127.0.0.1:8510 "$@" 2>>"log$i" 3>&- &
	pid[i]=$!
}

# halt SIGNAL N...: stops the nodes, and waits until they have exited.
halt() {
	local i
	for i in "${@:2}"; do kill "-$1" "${pid[i]}"; done
	for i in "${@:2}"; do
		wait "${pid[i]}" || :
		unset "pid[i]"
	done
}

# The later nodes start when the first three have formed the ring, so they choose their positions.
boot_ring() {
	local i
	for ((i = 1; i <= $1; i++)); do
		[ "$i" != 4 ] || ctl 1 check -q -w 60s --nodes 3
		boot "$i"
	done
	ctl 1 check -q -w 60s --nodes "$1"
}

# node_has N FILTER: succeeds if the jq filter is true for the state of node N.
node_has() { on "$1" curl -fs http://127.0.0.1:8510/v1/node | jq -e "$2" >/dev/null; }

# wait_for_part N...: waits until these nodes, at most nine, form a ring without any other node.
wait_for_part() {
	local i
	for i; do wait_for 60 node_has "$i" ".settled and (.successors | length) == $# - 1"; done
}

# Repairs the network, and waits until all running nodes form a healthy ring.
heal() {
	local began=${EPOCHREALTIME/./}
	repair_network
	ctl 1 check -q -w 90s --nodes ${#pid[@]}
	[ -z "${SOAK-}" ] || echo "# merged in $(((${EPOCHREALTIME/./} - began) / 1000)) ms" >&3
}

# request_all N METHOD PREFIX [VALUE]: sends a request for each of the names PREFIX/1 to PREFIX/20.
request_all() {
	on "$1" curl -fsS --fail-early --retry 9 -X "$2" ${4+-d "$4"} -w '\n' \
	    "http://127.0.0.1:8510/v1/kv/$3/[1-20]"
}
put_all() { request_all "$1" PUT "$2" "$3" >/dev/null; }
delete_all() { request_all "$1" DELETE "$2" >/dev/null; }
all_are() { [ "$(request_all "$1" GET "$2" | grep -cx "$3")" = 20 ]; }
