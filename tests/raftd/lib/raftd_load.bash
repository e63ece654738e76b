# raftd_load: clusters of raftd under load, whose nodes, disks and links may fail.
#
# bats: load lib/raftd_load     also loads lib/raftd and lib/faults
#       setup() { raftd_setup; }
#       teardown() { end_faults; raftd_teardown; }

# shellcheck source=tests/raftd/lib/raftd.bash
source "${BASH_SOURCE[0]%/*}/raftd.bash"
# shellcheck source=tests/lib/faults.bash
source "${BASH_SOURCE[0]%/*}/../../lib/faults.bash"

# found_cluster N: starts N nodes that reach each other through proxy links.
found_cluster() {
	local name links=()
	members=(a b c d e)
	members=("${members[@]:0:$1}")
	for name in "${members[@]}"; do
		links+=("$name=unix:$name.sock")
	done
	start_proxy "${links[@]}"
	for name in "${members[@]}"; do
		up "$name" --bootstrap-expect "$1" --join "127.0.0.1:$(link_port a)"
	done
	wait_for 60 has_leader "${address[a]}"
}

# begin_cluster N: like found_cluster, and also starts client load on all nodes.
begin_cluster() {
	local name clients=()
	found_cluster "$1"
	for name in "${members[@]}"; do clients+=("unix:$name.sock"); done
	start_load -t 1000 "${clients[@]}"
}

# up NAME [OPTION...]: starts a node on a disk that set_disk_faults can break.  Snapshots are
# frequent, so that a node that was down usually needs a snapshot to catch up.  The long election
# timeout keeps the leader stable on a busy machine.
up() {
	with_faulty_disk "$1" start_node "$1" --listen "127.0.0.1:$(free_port)" \
	    --listen "unix:$1.sock" --snapshot-entries 200 --election-timeout 1s \
	    --advertise "127.0.0.1:$(link_port "$1")" "${@:2}"
}

# down NAME SIGNAL: sends the signal to the node, and waits until it has exited.
down() {
	kill "-$2" "${pid_of[$1]}"
	wait "${pid_of[$1]}" || :
	forget_node "${pid_of[$1]}"
	unset "address[$1]"
}

# other_than NAME...: prints a member that is not among the arguments.
other_than() {
	local name
	for name in "${members[@]}"; do
		[[ " $* " == *" $name "* ]] || break
	done
	echo "$name"
}

applied() { status_of "$1" .Applied 2>/dev/null; }

# works NAME [ENTRIES]: waits until the member has applied ENTRIES more entries (default 50).
works() {
	local from
	from=$(applied "$1")
	wait_for 60 has_applied "$1" $((from + ${2:-50})) || {
		for name in "${!address[@]}"; do
			status_of "$name" '[.Name, .State, .Why, .Term, .Applied] | join(" ")'
			tail -n 5 "log.$name"
		done
		return 1
	}
}

has_applied() {
	local now
	now=$(applied "$1")
	[ "${now:-0}" -ge "$2" ]
}

# leads_another NAME OLD: succeeds if the node NAME knows a leader other than OLD.
leads_another() {
	local now
	now=$(status_of "$1" .LeaderName 2>/dev/null)
	[ -n "$now" ] && [ "$now" != "$2" ]
}

# Prints the hash of a member's state, taken from a backup.
state_of() {
	curl -sS -m 60 "http://${address[$1]}/v1/snapshot?stale" | tar -xzO SHA256SUMS |
	    sed -n 's/ .*state.bin//p'
}

are_equal() {
	local name first
	first=$(state_of "$1")
	[ -n "$first" ] || return 1
	for name; do
		[ "$(state_of "$name")" = "$first" ] || return 1
	done
}

# end_cluster [MEMBER...]: ends the load, and waits until these members (default: all) have the same
# state.
end_cluster() {
	end_load
	[ $# -gt 0 ] || set -- "${members[@]}"
	wait_for 60 are_equal "$@"
}
