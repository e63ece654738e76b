# Kills each writing verb of chordctl at each system call; see tests/lib/killed.bash.
#
# The node keeps running, so each kill uses a record name of its own, $key.

# shellcheck disable=SC2030,SC2031,SC2034,SC2317 # killed_at_each_call uses these definitions

load ../lib/killed

setup() { killed_setup; }
teardown() { killed_teardown; }

@test "chordctl put: a retry after a kill stores the value" {
	start_dev_node chordd
	world() { :; }
	victim() { chordctl put "$key" new; }
	promise() {
		[ "$status" -ne 0 ] || [ "$(chordctl get "$key")" = new ]
		victim
		[ "$(chordctl get "$key")" = new ]
	}
	killed_at_each_call
}

@test "chordctl add: a retry after a kill stores the value under the same id" {
	start_dev_node chordd
	world() { :; }
	victim() { chordctl add <(printf %s "$key"); }
	promise() {
		local id
		id=$(victim)
		[ "$(chordctl cat "$id")" = "$key" ]
		# The same value gets the same id, so it is stored only once.
		[ ! -s ../out ] || [ "$(<../out)" = "$id" ]
	}
	killed_at_each_call
}

@test "chordctl del: a retry after a kill leaves the record deleted" {
	start_dev_node chordd
	world() { :; }
	victim() { chordctl put "$key" old && chordctl del "$key"; }
	promise() {
		chordctl del "$key" || [ $? -eq 1 ]
		if chordctl get "$key"; then false; else [ $? -eq 1 ]; fi
	}
	killed_at_each_call
}

@test "chordctl import: a retry after a kill stores all records" {
	start_dev_node chordd
	world() { :; }
	victim() {
		printf '{"name":"%s","value":"%s"}\n' "$key.1" one "$key.2" two | chordctl import
	}
	promise() {
		victim
		[ "$(chordctl get "$key.1"),$(chordctl get "$key.2")" = one,two ]
	}
	killed_at_each_call
}

@test "chordctl keygen: a kill leaves either no key file or a valid, private key file" {
	world() { :; }
	victim() { chordctl keygen key; }
	promise() {
		[ -e key ] || victim
		[ "$(stat -c %a key)" = 600 ]
		chordd --check --data d --key-file key --listen 127.0.0.1:0
	}
	killed_at_each_call
}

@test "chordctl leave: after a kill and a retry, the ring still serves writes and reads" {
	programs=$B/bin/chordctl
	kill_all=no
	may_stay+='|^new/'
	chordd --data one --listen 127.0.0.1:0 --port-file port --replicas 1 --write-quorum 1 \
	    2>served 3>&- &
	servers+=($!)
	wait_for 60 test -e port
	export CHORDD_STORE
	CHORDD_STORE=http://127.0.0.1:$(<port)
	# The victim starts a second node, writes a record, and makes that node leave.
	world() { mkfifo never; }
	victim() {
		chordd --data new --listen 127.0.0.1:0 --port-file port --replicas 1 \
		    --write-quorum 1 --join "${CHORDD_STORE#http://}" 2>log &
		until [ -e port ]; do read -rt 0.01 <>never || :; done
		chordctl put "$key" new || return
		chordctl --timeout 60s leave "127.0.0.1:$(<port)"
	}
	promise() {
		[ ! -e port ] || chordctl --timeout 60s leave "127.0.0.1:$(<port)" || :
		chordctl put "$key" new
		[ "$(chordctl get "$key")" = new ]
	}
	killed_at_each_call
}
