# Kills chordd at each system call of its first start and of a restart; see tests/lib/killed.bash.

# shellcheck disable=SC2030,SC2031,SC2034,SC2317 # killed_at_each_call uses these definitions

load ../lib/killed

setup() {
	killed_setup
	helpers=(node put_all has_all)
}
teardown() { killed_teardown; }

# node: starts a node, and waits until it listens or has exited.  Sets $node to its pid.
node() {
	rm -f port
	[ -p never ] || mkfifo never
	chordd --data d --listen 127.0.0.1:0 --port-file port --replicas 1 --write-quorum 1 \
	    2>>log &
	node=$!
	until [ -e port ] || ! kill -0 "$node" 2>/dev/null; do read -rt 0.01 <>never || :; done
	[ ! -e port ] || CHORDD_STORE=http://127.0.0.1:$(<port)
	export CHORDD_STORE
}

# put_all FROM TO TIMEOUT: writes these keys, and prints the numbers of the acknowledged writes.
put_all() {
	local i
	for ((i = $1; i <= $2; i++)); do
		if chordctl --timeout "$3" put "k$i" "v$i" >/dev/null; then echo "$i"; fi
	done
}
# has_all: checks that the node has each write whose number is in the file out.
has_all() {
	local i
	while read -r i; do [ "$(chordctl get "k$i")" = "v$i" ]; done <../out
}

@test "chordd: a new node restarts after a kill and has all acknowledged writes" {
	world() { :; }
	victim() {
		node
		put_all 1 3 2s
		kill "$node"
		wait "$node"
	}
	promise() {
		node
		has_all
		put_all 1 3 30s | wc -l | grep -x 3
		kill "$node"
		wait "$node"
	}
	killed_at_each_call
}

@test "chordd: a node with existing data restarts after a kill and has all acknowledged writes" {
	world() {
		node
		put_all 11 13 30s
		kill "$node"
		wait "$node"
	}
	victim() {
		node
		put_all 1 3 2s
		kill "$node"
		wait "$node"
	}
	promise() {
		node
		seq 11 13 >>../out
		has_all
		put_all 1 3 30s | wc -l | grep -x 3
		kill "$node"
		wait "$node"
	}
	killed_at_each_call
}
