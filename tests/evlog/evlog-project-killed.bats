# Kills evlog project at each of its system calls; see tests/lib/killed.bash.

# shellcheck disable=SC2030,SC2031,SC2034,SC2317 # killed_at_each_call uses these definitions.

load ../lib/killed

setup() {
	killed_setup
	helpers=(store fill sum)
}
teardown() { killed_teardown; }

# store: creates the events 1 to 5 in the stream s, and a program that adds them up.
store() {
	evlog init --segment-size 64K
	fill 1 5
	echo '{upsert: "t", key: {id: .subject}, add: {sum: .data}}' >p.jq
	echo 'CREATE TABLE t(id TEXT PRIMARY KEY, sum INTEGER);' >t.sql
}
fill() { seq "$1" "$2" | evlog append s -t T --each -q; }
sum() { sqlite3 m.db 'SELECT sum FROM t'; }

@test "evlog project: a retry after a kill applies each event to the SQLite table once" {
	world() { store; }
	victim() { evlog project m -j p.jq --into sqlite:m.db --schema t.sql -n 2; }
	promise() {
		victim
		[ "$(sum)" = 15 ]
		fill 6 6
		victim
		[ "$(sum)" = 21 ]
	}
	killed_at_each_call
}

# The rows and the position in the log must be saved in one commit.  If they were saved in two,
# about half of the helper's system calls would fall between those commits.
@test "evlog project: a retry after a kill of the SQLite helper applies each event once" {
	programs=$B/libexec/evlog-sqlite
	kill_draws=16
	world() { store; }
	victim() { evlog project m -j p.jq --into sqlite:m.db --schema t.sql -n 1; }
	promise() {
		victim
		[ "$(sum)" = 15 ]
	}
	killed_at_each_call
}

@test "evlog project: a killed rebuild leaves the table complete" {
	world() {
		store
		evlog project m -j p.jq --into sqlite:m.db --schema t.sql
	}
	victim() { evlog project m -j p.jq --into sqlite:m.db --schema t.sql -n 2 --rebuild; }
	promise() {
		[ "$(sum)" = 15 ]
		victim
		[ "$(sum)" = 15 ]
	}
	killed_at_each_call
}

@test "evlog project: a retry after a kill applies each event to the JSON files once" {
	world() { store; }
	victim() { evlog project m -j p.jq --into file:m -n 2; }
	promise() {
		victim
		[ "$(jq .sum m/t/s.json)" = 15 ]
		fill 6 6
		victim
		[ "$(jq .sum m/t/s.json)" = 21 ]
	}
	killed_at_each_call
}

@test "evlog project: a retry after a kill passes each event to the command at least once" {
	world() {
		store
		echo .data >c.jq
	}
	victim() {
		evlog project c -j c.jq -n 2 --into 'cmd:exec 9>busy
		    flock -n 9 || echo "two at once" >>got
		    cat >>got'
	}
	promise() {
		victim
		# Each event is delivered at least once, and two commands never run at the same
		# time.
		[ "$(sort -u got)" = "$(seq 5)" ]
	}
	killed_at_each_call
}
