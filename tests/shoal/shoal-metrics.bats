# shoal metrics: gauges that are read from the stores.

load ../lib/common
load lib/doctor

setup() {
	cd "$BATS_TEST_TMPDIR" || return
	doctor_setup
	export TALLY_STORE=$PWD/counts SPAN_STORE=$PWD/traces
}

# samples PATTERN: the samples whose names match, without the label "store".
samples() { shoal metrics | grep -E "^($1)[{ ]" | sed -E 's/store="[^"]*",?//'; }

# bats test_tags=quick
@test "metrics prints only a timestamp on a host that uses no stores" {
	run -0 shoal metrics
	[ ${#lines[@]} -eq 3 ]
	[[ ${lines[2]} == 'shoal_metrics_timestamp_seconds '[1-9]* ]]
	[ -z "$(ls)" ]
}

@test "a stuck saga appears in the shoal_problem and sagarun_sagas gauges until it is repaired" {
	stuck_saga x
	diff <(samples 'shoal_problems?|sagarun_sagas' | grep -v ' 0$') - <<-'END'
	shoal_problems{part="sagarun"} 1
	shoal_problem{part="sagarun",id="sagarun/stuck/x"} 1
	sagarun_sagas{saga="s",state="stuck"} 1
	END
	shoal metrics | grep -Fx "shoal_problems{store=\"db1:$PWD/sagas\",part=\"sagarun\"} 1"
	resolve_saga x
	[ -z "$(samples shoal_problem)" ]
	samples shoal_problems | grep -Fx 'shoal_problems{part="sagarun"} 0'
	samples sagarun_sagas | grep -Fx 'sagarun_sagas{saga="s",state="stuck"} 0'
	[ "$(samples sagarun_oldest_open_seconds)" = 'sagarun_oldest_open_seconds{saga="s"} 0' ]
}

@test "metrics reports a queue's length, and the number and age of its jobs without a worker" {
	needs faketime
	faketime -f -2h sagarun submit -q thumb
	sagarun submit -q thumb
	sagarun submit -q thumb --in 9h
	samples sagarun_sagas | grep -Fx 'sagarun_sagas{saga="thumb",state="queued"} 3'
	[ "$(samples sagarun_jobs_without_worker)" = 'sagarun_jobs_without_worker{saga="thumb"} 2' ]
	[ "$(samples sagarun_no_worker_seconds | cut -d ' ' -f 2)" -ge 7200 ]
	[ "$(samples sagarun_oldest_open_seconds)" = 'sagarun_oldest_open_seconds{saga="thumb"} 0' ]
	sagarun work --drain thumb -- true
	[ "$(samples sagarun_no_worker_seconds)" = 'sagarun_no_worker_seconds{saga="thumb"} 0' ]
}

@test "metrics counts sagas beyond the first 200 names under the label (other)" {
	mkdir bin sagas
	touch sagas/FORMAT
	cp "$B/bin/shoal" bin
	cat >bin/sagarun <<-'END'
		#!/bin/sh
		seq -f '{"saga":"n%g","state":"waiting","since":"2020-01-01T00:00:00Z"}' 500
	END
	chmod +x bin/sagarun
	PATH=$PWD/bin:$PATH samples 'sagarun_sagas|sagarun_oldest_open_seconds' >seen
	[ "$(grep -c 'state="waiting"} 1$' seen)" -eq 200 ]
	grep -Fx 'sagarun_sagas{saga="(other)",state="waiting"} 300' seen
	grep -Ex 'sagarun_oldest_open_seconds\{saga="n1"\} [0-9]{9,}' seen
}

@test "metrics reports consumer lag, parked events and whether a breaker is open" {
	seq 20 | evlog append -q s -t T
	evlog cursor set slow 5
	echo 1 | evlog append -q other -t T
	exits_with 65 evlog consume bad other -- sh -c 'exit 65' 2>/dev/null
	breaker trip api
	# The count includes the event that recorded the parking of the rejected event.
	diff <(samples 'evlog_[a-z_]*|shoal_breaker_open') - <<-'END'
	evlog_events{} 22
	evlog_consumer_lag_events{consumer="bad"} 1
	evlog_consumer_lag_events{consumer="slow"} 17
	evlog_parked_events{consumer="bad"} 1
	evlog_parked_events{consumer="slow"} 0
	shoal_breaker_open{name="api"} 1
	END
	breaker reset api
	[ "$(samples shoal_breaker_open)" = 'shoal_breaker_open{name="api"} 0' ]
}

@test "metrics prints only a shoal_problem sample for a store that cannot be read" {
	touch sagas
	[ "$(samples 'shoal_problem|sagarun_[a-z_]*')" = \
	    'shoal_problem{part="sagarun",id="sagarun/unavailable"} 1' ]
}

@test "the label of a store is valid text, and has no user or connection parameters" {
	export BREAKER_STORE=$PWD/$'a"b\xff'
	breaker trip api
	shoal metrics | grep -F 'shoal_breaker_open{store="db1:'"$PWD"'/a\"b?",name="api"} 1'
	echo secret >password
	address=127.0.0.2:$(free_port)
	EVLOG_STORE="postgres://ann@$address/shop?password-file=$PWD/password&store=s" \
	    shoal metrics >seen
	grep -F "shoal_problems{store=\"postgresql://$address/shop?store=s\",part=\"evlog\"} 1" seen
	run -1 grep 'ann@\|password' seen
}

# identity HOST URL: prints the "store" label and the scope that a host gives to a cluster that is
# down.
identity() {
	local -x VIGIL_HOST=$1 VIGIL_STORE=$PWD/$1 RAFTD_STORE=$2
	shoal metrics | sed -n 's/^shoal_problems{store="\(.*\)",part="raftd".*/\1/p'
	sent '.scope // "none"'
}

@test "a cluster has the same store label on all hosts, but a local server's label has the host" {
	local one two
	one=127.0.0.2:$(free_port) two=127.0.0.3:$(free_port)
	run -0 identity h1 "http://$one,$two"
	[[ $output =~ ^"http://$one,$two"$'\n'[0-9a-f]{16}$ ]]
	[ "$(identity h2 "http://$two,$one")" = "$output" ]
	[ "$(identity h3 "http://$one" | tail -n 1)" != "${lines[1]}" ]
	one=127.0.0.1:$(free_port)
	[ "$(identity h4 "http://$one" | xargs)" = "h4:http://$one none" ]
	[ "$(identity h5 "unix:$PWD/socket" | xargs)" = "h5:$PWD/socket none" ]
}

@test "metrics --textfile writes shoal.prom, and a separate file for a span counter" {
	mkdir prom
	tally inc spans_lost_total 3
	tally set queue_length 5
	tally inc orders_total
	[ "$(samples spans_lost_total)" = 'spans_lost_total 3' ]
	run -0 shoal metrics --textfile prom
	[ -z "$output" ]
	[ "$(echo prom/*)" = 'prom/shoal.prom prom/tally-spans_lost_total.prom' ]
	[ "$(stat -c %a prom/shoal.prom)" = 644 ]
	run -0 grep ^tally_ prom/shoal.prom
	[[ $output =~ ^'tally_updated_timestamp_seconds{name="queue_length"} '[1-9][0-9]{9}$ ]]
	run -1 grep spans_ prom/shoal.prom
	run -73 shoal metrics --textfile missing
	run -64 shoal metrics prom
}

lock_has_waiter() { [ "$(samples shoal_lock_waiters)" = 'shoal_lock_waiters{name="db"} 1' ]; }

@test "status does not count the lock with which doctor tests the store" {
	[[ $(dlock dlock-doctor dlock db shoal status) == *' 1 held'* ]]
}

@test "metrics prints a single hold time for a lock with several holders" {
	local i pids=()
	for i in 1 2; do
		dlock -s db sh -c "touch held$i; exec sleep 60" 3>&- &
		pids+=($!)
		wait_for 20 test -e "held$i"
	done
	dlock db true 3>&- &
	wait_for 20 lock_has_waiter
	[[ $(samples shoal_lock_held_seconds) =~ ^[a-z_]+'{name="db"} '[0-9]+$ ]]
	kill "${pids[@]}"
	wait "${pids[@]}" $!
	[ -z "$(samples 'shoal_lock_.*')" ]
}

lock_has_samples() {
	[ "$(samples "shoal_lock_$1")" = "shoal_lock_$1{name=\"db\"} $2" ]
}

@test "metrics counts the standbys among the waiters of a lock" {
	local pids=()
	dlock --restart db sh -c 'touch held; exec sleep 60' 3>&- &
	pids+=($!)
	wait_for 20 test -e held
	dlock db true 3>&- &
	pids+=($!)
	wait_for 20 lock_has_waiter
	lock_has_samples standbys 0
	dlock --restart db true 3>&- &
	pids+=($!)
	wait_for 20 lock_has_samples waiters 2
	lock_has_samples standbys 1
	kill "${pids[0]}"
	wait "${pids[@]}"
}

@test "shoal status lists the locks in an S3 bucket, but doctor and metrics do not" {
	mkdir bin
	cp "$(command -v shoal)" bin
	printf '#!/bin/sh\necho "$*" >>calls\n' >bin/dlock
	chmod +x bin/dlock
	DLOCK_STORE=s3://bucket/locks bin/shoal doctor
	DLOCK_STORE=s3://bucket/locks bin/shoal metrics
	run -1 grep ^ls calls
	DLOCK_STORE=s3://bucket/locks bin/shoal status
	grep ^ls calls
}
