# etcd: starts and stops real etcd clusters, for comparisons.
#
# Source it after tests/lib/common.bash.  The members store their data in the current directory.

# start_etcd N [OPTION...]: starts a new cluster and waits for a leader.  Sets the arrays etcd_pids
# and etcd_addresses (HOST:PORT).
start_etcd() {
	local count=$1 i port peers=() names=""
	shift
	etcd_pids=() etcd_addresses=()
	for ((i = 0; i < count; i++)); do
		peers+=("http://127.0.0.1:$(free_port)")
		names+="${names:+,}e$i=${peers[i]}"
	done
	for ((i = 0; i < count; i++)); do
		port=$(free_port)
		rm -rf "etcd$i"
		etcd --name "e$i" --data-dir "etcd$i" --initial-cluster "$names" \
		    --listen-peer-urls "${peers[i]}" --initial-advertise-peer-urls "${peers[i]}" \
		    --listen-client-urls "http://127.0.0.1:$port" \
		    --advertise-client-urls "http://127.0.0.1:$port" "$@" 2>>"etcd$i.log" 3>&- &
		etcd_pids+=("$!")
		etcd_addresses+=("127.0.0.1:$port")
	done
	wait_for 60 etcd_leader >/dev/null
}

# etcd_ask I PATH BODY: sends a request to the JSON gateway of member I.
etcd_ask() { curl -sS -m 5 "http://${etcd_addresses[$1]}$2" -d "$3"; }

# etcd_leader: prints the index of the leader.
etcd_leader() {
	local i status
	for i in "${!etcd_addresses[@]}"; do
		status=$(etcd_ask "$i" /v3/maintenance/status '{}' 2>/dev/null) || continue
		[ "$(jq -r '.leader == .header.member_id' <<<"$status")" = true ] || continue
		echo "$i"
		return
	done
	return 1
}

stop_etcd() {
	local pid
	for pid in "${etcd_pids[@]}"; do
		stop "$pid"
	done
	etcd_pids=()
}
