# Tests how the guards report their state: status, breaker watch, and --metrics-file.

load lib/guard

setup() {
	guard_setup
	export BREAKER_STORE=$PWD/breakers DLOCK_STORE=$PWD/places RATELIMIT_STORE=$PWD/limits \
	    BACKOFF_STORE=$PWD/budgets
}
teardown() { guard_teardown; }

@test "all guards accept the same name with a slash" {
	backoff --budget shop/api:20% -- breaker -N shop/api -- ratelimit -N shop/api 1/h -- \
	    bulkhead -N shop/api -j 1 -- true
	ls budgets/shop+api.budget breakers/shop+api.breaker limits/shop+api.rate
	[ "$(backoff status shop/api --json | jq -r .guard | xargs)" = 'breaker ratelimit backoff' ]
}

# bats test_tags=quick
@test "status: each guard tool lists all guards, sorted by name" {
	local tool
	for tool in "backoff status" "bulkhead status" "deadline status" "ratelimit status" \
	    "breaker status --all"; do
		[ -z "$($tool)" ]
	done
	[ -z "$(ls -A)" ]
	breaker trip api
	ratelimit check -N mail 1/h
	backoff --budget api:20% -- true
	mkfifo go
	bulkhead -N disk -j 2 -- sh -c 'touch ready; read -r _ <go' 3>&- &
	started $!
	dlock plain sh -c 'touch plain; read -r _ <go' 3>&- &
	started $!
	wait_for 60 test -e ready -a -e plain
	for tool in "backoff status" "bulkhead status" "deadline status" "ratelimit status" \
	    "breaker status --all"; do
		diff <($tool --json | jq -r '[.guard, .name, .state] | join(" ")') - <<-'END'
		breaker api tripped
		bulkhead disk free
		ratelimit mail full
		backoff api free
		END
	done
	backoff status >table
	grep -qx 'bulkhead  *disk  *free  *-  *1 of 2 taken, 0 waiting' table
	grep -qx 'ratelimit  *mail  *full  *3[56][0-9.]* s  *one call per 3600.0 s, a burst of 1' \
	    table
	[ "$(breaker status --json | jq -r .guard)" = null ]
	[ "$(backoff status api | wc -l)" -eq 3 ]
	run -1 backoff status api nosuch
	run -69 env RATELIMIT_STORE=http://127.0.0.1:1 backoff status
	[[ $output == *"ratelimit: '127.0.0.1:1'"*"bulkhead "* ]]
}

# bats test_tags=quick
@test "breaker watch: prints a line for each state change until a signal stops it" {
	breaker trip old
	breaker trip api
	breaker watch --json >lines 3>&- &
	started $!
	breaker watch api >words 3>&- &
	watcher=$!
	wait_for 60 has_line_with lines '"name":"old","state":"tripped","was":"closed"'
	wait_for 60 has_line_with words 'api: tripped, was closed'
	breaker reset api
	wait_for 60 has_line_with words 'api: closed, was tripped'
	breaker -N api --in-a-row 1 --open 0.2 -- false || :
	wait_for 60 has_line_with words 'api: half-open, was '
	wait_for 60 has_line_with lines '"name":"api","state":"half-open"'
	breaker -N api -- true
	wait_for 60 has_line_with words 'api: closed, was half-open'
	wait_for 60 has_line_with lines '"name":"api","state":"closed","was":"half-open"'
	kill "$watcher"
	exits_with 143 wait "$watcher"
	run -1 grep old words
	run -64 breaker watch a/../b
}
has_line_with() { grep -qsF -e "$2" "$1"; }

@test "--metrics-file accumulates counts across guards and runs, and passes promtool" {
	run -1 deadline --metrics-file m.prom 100 -- backoff -n 2 --delay 0 -- \
	    breaker -N api --in-a-row 2 -- bulkhead -N 'a "b' -j 1 -- \
	    ratelimit -N api 1000/s -- false
	run -75 breaker -N api --metrics-file m.prom -- false
	run -75 breaker -N api --metrics-file m.prom -- false
	grep -v '^#\|_seconds_' m.prom >seen
	diff seen - <<-'END'
	backoff_given_up_total{reason="tries"} 1
	backoff_tries_total{outcome="failed"} 2
	breaker_calls_total{name="api",outcome="failed"} 2
	breaker_calls_total{name="api",outcome="refused"} 2
	breaker_opened_total{name="api"} 1
	breaker_open{name="api"} 1
	bulkhead_commands_total{name="a \"b",outcome="run"} 2
	deadline_commands_total{outcome="in-time"} 1
	ratelimit_turns_total{name="api",outcome="taken"} 2
	END
	grep -qx '# HELP deadline_commands_total .*' m.prom
	grep -qx '# TYPE breaker_open gauge' m.prom
	! command -v promtool || [ -z "$(promtool check metrics <m.prom 2>&1)" ]
}

@test "breaker_open follows the breaker's state in --metrics-file after trip, reset and record" {
	state() { sed -n 's/^breaker_open.*} //p' m.prom | paste -sd /; }
	breaker -N api --metrics-file m.prom -- true
	[ "$(state)" = 0/0 ]
	breaker record --in-a-row 1 --metrics-file m.prom api failed
	[ "$(state)" = 1/1 ]
	breaker reset api --metrics-file m.prom
	[ "$(state)" = 1/0 ]
	breaker trip api --metrics-file m.prom
	[ "$(state)" = 1/1 ]
	breaker reset api
	breaker -N api --metrics-file m.prom -- true
	[ "$(state)" = 1/0 ]
	breaker trip api
	run -75 breaker -N api --metrics-file m.prom -- true
	[ "$(state)" = 1/1 ]
}
