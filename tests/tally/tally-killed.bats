# Kills each writing verb of tally at each system call; see tests/lib/killed.bash.

# shellcheck disable=SC2030,SC2031,SC2034,SC2317 # killed_at_each_call uses these definitions

load ../lib/killed

setup() {
	killed_setup
	export TALLY_STORE=counts TALLY_TEXTFILE=prom
	helpers=(value in_step)
}
teardown() { killed_teardown; }

# value SERIES: prints the value of the series, or 0 if it does not exist.
value() { tally show | awk -v s="$1" '$1 == s { v = $2 } END { print v + 0 }'; }
# in_step NAME: succeeds if the text file of the metric is up to date, as it must be after a change.
in_step() {
	tally show "$1" | cmp - <(sed 1d "prom/tally-$1.prom")
}

@test "tally inc: a kill loses no acknowledged increment of a counter" {
	world() {
		mkdir prom
		tally inc a_total 5
	}
	victim() {
		for n in 1 2 3; do
			if tally inc a_total && tally inc new_total x=1; then echo "$n"; fi
		done
	}
	promise() {
		# The counter includes all acknowledged increments, and no more than were attempted.
		acked=$(wc -l <../out)
		[ "$(value a_total)" -ge $((5 + acked)) ]; [ "$(value a_total)" -le 8 ]
		[ "$(value 'new_total{x="1"}')" -ge "$acked" ]
		tally inc a_total
		in_step a_total
	}
	killed_at_each_call
}

@test "tally set, tally observe: a kill applies each update either completely or not at all" {
	world() {
		mkdir prom
		tally set depth 1
		tally observe size_bytes 1
	}
	victim() { tally set depth 2 && tally observe size_bytes 10; }
	promise() {
		[ "$(value depth)" = 1 ] || [ "$(value depth)" = 2 ]
		# The count and the sum must cover the same observations.
		[ "$(value size_bytes_sum) $(value size_bytes_count)" = '1 1' ] ||
		    [ "$(value size_bytes_sum) $(value size_bytes_count)" = '11 2' ]
		[ "$status" -ne 0 ] || [ "$(value size_bytes_count)" = 2 ]
	}
	killed_at_each_call
}

@test "tally time: after a kill, the command has run at most once and the metric is still usable" {
	world() { mkdir prom; }
	victim() { tally time job_seconds -- sh -c 'echo ran >>ran'; }
	promise() {
		[ ! -s ran ] || [ "$(wc -l <ran)" = 1 ]
		[ "$status" -ne 0 ] || [ "$(value job_seconds_count)" = 1 ]
		tally time job_seconds -- true
	}
	killed_at_each_call
}

@test "tally rm: a kill keeps the other series, and a retry removes the named series" {
	world() {
		mkdir prom
		tally inc a_total x=1
		tally inc a_total x=2
		tally inc b_total
	}
	victim() { tally rm a_total x=1 && tally rm b_total; }
	promise() {
		[ "$(value 'a_total{x="2"}')" = 1 ]
		tally rm a_total x=1 2>/dev/null || [ "$(value 'a_total{x="1"}')" = 0 ]
		tally rm b_total 2>/dev/null || [ "$(value b_total)" = 0 ]
		tally inc b_total
		[ "$(value b_total)" = 1 ]
	}
	killed_at_each_call
}
