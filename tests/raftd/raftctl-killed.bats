# Kills each writing verb of raftctl at each system call; see tests/lib/killed.bash.  The node
# keeps running, so each kill uses a separate key, $key.

# shellcheck disable=SC2030,SC2031,SC2034,SC2317 # killed_at_each_call uses these definitions

load ../lib/killed

setup() {
	killed_setup
	helpers=(has acked)
}
teardown() { killed_teardown; }

# has KEY VALUE: succeeds if the key has this value.
has() { [ "$(raftctl get "$1")" = "$2" ]; }

# acked: succeeds if the victim reported success despite the kill.
acked() { [ "$status" -eq 0 ]; }

@test "raftctl put: a retry after a kill stores the value" {
	start_dev_node raftd
	world() { :; }
	victim() { raftctl put "$key" new; }
	promise() {
		! acked || has "$key" new
		victim
		has "$key" new
	}
	killed_at_each_call
}

@test "raftctl put: with --ttl, a retry after a kill stores the value" {
	start_dev_node raftd
	world() { :; }
	victim() { raftctl put "$key" new --ttl 60s; }
	promise() {
		victim
		has "$key" new
		# Remove the key, and any session that the killed client has left.
		raftctl del "$key"
		for id in $(raftctl session ls); do raftctl session destroy "$id"; done
	}
	killed_at_each_call
}

@test "raftctl cas: after a kill and a retry, the key has the new value" {
	start_dev_node raftd
	world() { :; }
	victim() { raftctl cas "$key" 0 new; }
	promise() {
		if victim; then :; else [ $? -eq 1 ]; fi
		has "$key" new
	}
	killed_at_each_call
}

@test "raftctl del: a retry after a kill leaves the key deleted" {
	start_dev_node raftd
	world() { :; }
	victim() { raftctl put "$key" old && raftctl del "$key"; }
	promise() {
		raftctl del "$key" || [ $? -eq 1 ]
		if raftctl get "$key"; then false; else [ $? -eq 1 ]; fi
	}
	killed_at_each_call
}

@test "raftctl txn: a kill writes either both keys of the transaction or neither" {
	start_dev_node raftd
	world() { :; }
	victim() {
		printf '[{"KV":{"Verb":"set","Key":"%s","Value":"bmV3"}}]' "$key/a" "$key/b" |
		    sed 's/\]\[/,/' | raftctl txn
	}
	promise() {
		[ "$(raftctl ls "$key/" | wc -l)" -ne 1 ]
		victim
		has "$key/a" new
		has "$key/b" new
	}
	killed_at_each_call
}

@test "raftctl import: a retry after a kill succeeds, and the node has exactly the exported keys" {
	start_dev_node raftd
	world() {
		raftctl put from/a 1
		raftctl put from/b 2
		raftctl export from/ >all
	}
	victim() { raftctl import all; }
	promise() {
		victim
		[ "$(raftctl export from/ | jq -r .key | paste -sd ' ')" = "from/a from/b" ]
	}
	killed_at_each_call
}

@test "raftctl session create, raftctl session renew, raftctl session destroy: a retry succeeds" {
	start_dev_node raftd
	world() { :; }
	victim() {
		id=$(raftctl session create --ttl 60s)
		raftctl session renew "$id"
		raftctl session destroy "$id"
	}
	promise() {
		victim
		raftctl session ls >left
		# The killed client may have left a session, which can still be destroyed.
		[ "$(grep -cx "$id" left)" = 0 ]
		for id in $(<left); do raftctl session destroy "$id"; done
		[ -z "$(raftctl session ls)" ]
		rm left
	}
	killed_at_each_call
}

@test "raftctl elect: after a kill, the next candidate is elected and runs its command" {
	start_dev_node raftd --session-ttl-min 500ms
	world() { :; }
	victim() { raftctl elect "$key" --ttl 1s -- sh -c 'echo one >>did'; }
	promise() {
		raftctl elect "$key" --ttl 30s -w 30s -- sh -c 'echo next >>did'
		[[ "$(paste -sd ' ' did)" =~ ^("one ")?next$ ]]
	}
	killed_at_each_call
}

@test "raftctl watch: a retry after a kill passes the change to the command" {
	start_dev_node raftd
	world() { :; }
	victim() {
		raftctl put "$key" new || return
		raftctl watch "$key" --since 0 --once -- sh -c 'cat >>did'
	}
	promise() {
		victim
		[ -s did ]
	}
	killed_at_each_call
}

@test "raftctl snapshot save: a kill always leaves a complete snapshot file, and a retry succeeds" {
	start_dev_node raftd
	world() {
		raftctl put a 1
		raftctl snapshot save old
	}
	victim() { raftctl snapshot save old --keep 2; }
	promise() {
		# A complete backup exists at all times.
		raftctl snapshot verify old || raftctl snapshot verify old.1
		victim
		raftctl snapshot verify old
	}
	killed_at_each_call
}

@test "raftctl snapshot restore: a kill leaves the old or the restored data, and a retry succeeds" {
	start_dev_node raftd
	world() {
		raftctl put a 1
		raftctl snapshot save old
	}
	victim() { raftctl put a 2 && raftctl snapshot restore old; }
	promise() {
		[[ $(raftctl get a) == [12] ]]
		raftctl snapshot restore old
		has a 1
		raftctl put a 2
		has a 2
	}
	killed_at_each_call
}

@test "raftctl bench: after a kill and a retry, no keys remain outside the benchmark prefix" {
	start_dev_node raftd
	world() { :; }
	victim() { raftctl bench -n 20 --clients 2; }
	promise() {
		victim
		raftctl del raftctl-bench/ --recurse || [ $? -eq 1 ]
		[ -z "$(raftctl ls)" ]
	}
	killed_at_each_call
}

# ---- Verbs that write files.

@test "raftctl keygen: a kill leaves either no key file or a valid, private key file" {
	world() { :; }
	victim() { raftctl keygen key; }
	promise() {
		[ -e key ] || victim
		[ "$(stat -c %a key)" = 600 ]
		raftd --check --data d --key-file key --listen 127.0.0.1:0
	}
	killed_at_each_call
}

@test "raftctl token add: a kill keeps the existing token, and a retry adds the new token once" {
	world() { raftctl token add one read --file tokens >/dev/null; }
	victim() { raftctl token add two write --file tokens; }
	promise() {
		raftctl token ls --file tokens | grep -w one
		victim || raftctl token ls --file tokens | grep -w two
		[ "$(raftctl token ls --file tokens | wc -l)" -eq 2 ]
	}
	killed_at_each_call
}

@test "raftctl token rm: a retry after a kill removes only the named token" {
	world() {
		raftctl token add one read --file tokens >/dev/null
		raftctl token add two write --file tokens >/dev/null
	}
	victim() { raftctl token rm two --file tokens; }
	promise() {
		victim || [ $? -eq 1 ]
		[ "$(raftctl token ls --file tokens | wc -l)" -eq 1 ]
		raftctl token ls --file tokens | grep -w one
	}
	killed_at_each_call
}

# The key files of the node and the caller are outside the directory that is reset for each kill, so
# each key change starts with the key from the previous change.
@test "raftctl key change: after a kill, the client keeps access and a retry finishes the change" {
	export SHOAL_KEY_FILE=$PWD/own.key
	raftctl keygen own.key
	cp own.key node.key
	start_dev_node raftd --key-file node.key
	world() { :; }
	victim() { raftctl key change; }
	promise() {
		# The caller and the node always have a key in common.
		raftctl put "$key" new
		victim
		raftctl key status
		[ ! -e ../own.key.new ]
		cmp ../own.key ../node.key
		[ "$(wc -l <../own.key)" -eq 1 ]
		has "$key" new
	}
	killed_at_each_call
}

# ---- Clusters.

# several N: starts a cluster of N nodes, lists them in RAFTD_STORE, and waits for a leader.
several() {
	local i first=()
	for ((i = 1; i <= $1; i++)); do
		raftd --data "node$i" --name "node$i" --listen 127.0.0.1:0 --port-file "port$i" \
		    --bootstrap-expect "$1" "${first[@]}" 2>"log$i" 3>&- &
		servers+=($!)
		wait_for 60 test -e "port$i"
		first=(--join "127.0.0.1:$(<port1)")
		RAFTD_STORE=${RAFTD_STORE:+$RAFTD_STORE,}${first[1]%:*}:$(<"port$i")
	done
	export RAFTD_STORE=http://$RAFTD_STORE
	raftctl put several yes --timeout 60s
	# Wait until the first node also has the key.
	raftctl -s "http://${first[1]}" get several --timeout 60s
}

@test "raftctl transfer: after a kill, a retry succeeds and the cluster accepts writes" {
	several 3
	world() { :; }
	victim() { raftctl transfer --timeout 30s; }
	promise() {
		victim
		raftctl put "$key" new --timeout 60s
		has "$key" new
	}
	killed_at_each_call
}

@test "raftctl member add, raftctl member promote, raftctl member rm: writes work after a kill" {
	several 1
	programs=$B/bin/raftctl
	kill_all=no # The new node is temporarily needed for a majority.
	may_stay+='|^new/log/'
	# The victim starts a new node, adds it, promotes it and removes it.
	world() { :; }
	victim() {
		mkfifo never
		raftd --data new --name "$key" --listen 127.0.0.1:0 --port-file port \
		    --bootstrap-expect 3 2>log &
		echo $! >pid
		until [ -e port ]; do read -rt 0.01 <>never; done
		raftctl --timeout 30s member add "127.0.0.1:$(<port)"
		raftctl --timeout 30s member promote "$key"
		raftctl --timeout 30s member rm "$key"
	}
	promise() {
		raftctl --timeout 30s member rm "$key" || [ $? -eq 1 ]
		kill "$(<pid)" || :
		while pgrep -r R,S,D,t -F pid >/dev/null; do read -rt 0.01 <>never || :; done
		raftctl put "$key" new
		# The leader may have completed the killed client's request after the first removal.
		raftctl --timeout 30s member rm "$key" || [ $? -eq 1 ]
		[ "$(raftctl status --json | jq '.members | length')" = 1 ]
	}
	killed_at_each_call
}

@test "raftctl recover: after a kill and a retry, the node runs alone and has its data" {
	may_stay+='|^d\.lost-|^d/log/' # the old directory, and log files with varying numbers
	several 3
	end_servers
	servers=()
	world() { cp -a ../node1 d; }
	victim() { raftctl recover d --yes; }
	promise() {
		victim || :
		raftctl wal check d
		raftd --data d --listen 127.0.0.1:0 --port-file port 2>log &
		mkfifo never
		until [ -e port ]; do read -rt 0.01 <>never || :; done
		RAFTD_STORE=http://127.0.0.1:$(<port)
		has several yes
		raftctl put "$key" new
		kill $!
		wait $!
	}
	killed_at_each_call
}

@test "raftctl wal repair: after a kill and a retry, the node has the data from before the damage" {
	may_stay+='|^d\.lost-|^d/log/'
	several 1
	raftctl put bad value
	end_servers
	servers=()
	world() {
		local file at
		cp -a ../node1 d
		file=$(grep -l value d/log/*)
		at=$(grep -abo value "$file" | head -n 1 | cut -d : -f 1)
		printf X | dd of="$file" bs=1 seek="$at" conv=notrunc status=none
	}
	victim() { raftctl wal repair d --yes; }
	promise() {
		victim
		raftctl wal check d
		raftd --data d --listen 127.0.0.1:0 --port-file port 2>log &
		mkfifo never
		until [ -e port ]; do read -rt 0.01 <>never || :; done
		RAFTD_STORE=http://127.0.0.1:$(<port)
		has several yes
		raftctl put "$key" new
		kill $!
		wait $!
	}
	killed_at_each_call
}
