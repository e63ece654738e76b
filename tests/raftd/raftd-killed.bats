# Kills raftd at each system call of its first start and of a restart; see tests/lib/killed.bash.

# shellcheck disable=SC2030,SC2031,SC2034,SC2317 # killed_at_each_call uses these definitions

load ../lib/killed

setup() {
	killed_setup
	helpers=(node put_all has_all)
	may_stay+='|^d/log/[0-9a-f-]*\.(wal|snap)$'
}
teardown() { killed_teardown; }

# node: starts a node, sets $node to its pid, and waits until it serves or has exited.
node() {
	rm -f port
	[ -p never ] || mkfifo never
	# A node that starts on a copied directory first waits for several election timeouts.
	raftd --data d --listen 127.0.0.1:0 --port-file port --snapshot-entries 4 \
	    --election-timeout 100ms 2>>log &
	node=$!
	until [ -e port ] || ! kill -0 "$node" 2>/dev/null; do read -rt 0.01 <>never || :; done
	[ ! -e port ] || RAFTD_STORE=http://127.0.0.1:$(<port)
	export RAFTD_STORE
}

# put_all FROM TO TIMEOUT: prints the numbers of the acknowledged writes.  It stops at the first
# failure, because each further write to a dead node would wait for the timeout.
put_all() {
	local i
	for ((i = $1; i <= $2; i++)); do
		kill -0 "$node" 2>/dev/null || break
		raftctl --timeout "$3" put "k$i" "v$i" || break
		echo "$i"
	done
}
# has_all: checks that the node has each write whose number is in the file out.
has_all() {
	local i
	while read -r i; do [ "$(raftctl get "k$i")" = "v$i" ]; done <../out
}

@test "raftd: a new node restarts after a kill and has all acknowledged writes" {
	world() { :; }
	victim() {
		node
		put_all 1 6 2s
		kill "$node"
		wait "$node"
	}
	promise() {
		node
		has_all
		put_all 1 6 30s | wc -l | grep -x 6
		kill "$node"
		wait "$node"
		raftctl wal check d
	}
	killed_at_each_call
}

@test "raftd: a node with existing data restarts after a kill and has all acknowledged writes" {
	world() {
		node
		put_all 11 16 30s
		kill "$node"
		wait "$node"
	}
	victim() {
		node
		put_all 1 6 2s
		kill "$node"
		wait "$node"
	}
	promise() {
		node
		seq 11 16 >>../out
		has_all
		put_all 1 6 30s | wc -l | grep -x 6
		kill "$node"
		wait "$node"
		raftctl wal check d
	}
	killed_at_each_call
}
