# Tests the reports of vigil check as minutes, hours and days pass.

load lib/vigil

setup() {
	vigil_setup
	needs_faketime
}

# bats test_tags=quick
@test "with a check every minute, a single failed run causes one immediate alert" {
	vigil run backup 24h -- true
	for minute in {0..70}; do
		[ "$minute" -ne 6 ] || run later +6m vigil run backup 24h -- false
		later "+${minute}m" vigil check --no-host | sed "s/^/$minute /"
	done >mail
	cat mail
	[[ $(<mail) == '6 backup on '*' failed: exit 1'* ]]
	[ "$(wc -l <mail)" -eq 1 ]
}

# checks FIRST [LAST]: prints what the checks of these minutes report.
checks() {
	local m
	for ((m = $1; m <= ${2-$1}; m++)); do later "+${m}m" vigil check --no-host; done
}

# bats test_tags=quick
@test "a job that only exits with 75 is reported once, and resolved by a success" {
	vigil run mailq 2m --grace 1m -- true
	for start in 2 4 6 8 10; do
		run -75 later "+${start}m" vigil run mailq 2m --grace 1m -- sh -c 'exit 75'
		checks "$start" $((start + 1)) >>mail
	done
	cat mail
	[[ $(<mail) == 'mailq on '*' is late: its runs were skipped: '*'status 75; it was due'* ]]
	[ "$(wc -l <mail)" -eq 1 ]
	later +12m vigil run mailq 2m -- true
	[[ $(checks 12) == 'mailq on '*' recovered at '* ]]
}

@test "an alert shows the status and output of the last failed run, not of a later skipped run" {
	run -2 vigil run a 1h -- sh -c 'echo first; exit 2'
	run -3 vigil run a 1h -- sh -c 'printf "\033[31msecond\033[0m\n"; exit 3'
	run -75 vigil run a 1h -- sh -c 'echo third; exit 75'
	[ "$(check)" = 'a on HOST failed: exit 3 at TIME, after TOOK; 2 times in a row
    second' ]
}

@test "a run that lasts past the last start of the week is next due on Monday" {
	local hours='*/5 9-17 * * 1-5'
	later '@2027-01-08 17:50:00' vigil start work "$hours"
	later '@2027-01-08 17:56:00' vigil end work
	[ "$(later '@2027-01-08 17:57:00' vigil ls --json | jq -r .due)" = \
	    2027-01-11T09:00:00.000000Z ]
}

@test "a job is still reported as late after a run with a timestamp a month in the future" {
	checks 0
	later +30d vigil run poll 1m -- true
	[ -z "$(checks 1 2)" ]
	[[ $(checks 3 9) == 'poll on '*' is late: it has not started'* ]]
}

@test "a run file with impossible times is reported once, and shown without control characters" {
	vigil run first -- true
	printf '%s\n' '{"job":"u","begin":"2100-01-01T00:00:00Z","due":"1970-01-01T00:00:01Z",'\
$'"every":"a\xc2\x9b\x7f"}' '{"end":"1970-01-01T00:00:01Z","status":0}' >"store/runs/$(id -u)/u"
	checks 1 8 >mail
	[ "$(wc -l <mail)" -eq 1 ]
	[[ $(vigil show u | head -n 1) == *', every a???' ]]
}

@test "a job recorded under a former host name can be muted and forgotten" {
	run ! env VIGIL_HOST=old vigil run certs 24h -- false
	VIGIL_HOST=old checks 0
	export VIGIL_HOST=new
	vigil run certs 24h -- true
	vigil mute "old:$(id -un):certs" 1h
	checks 0
	vigil ls | grep '^old .*FAILED.*muted'
	vigil forget "old:$(id -un):certs"
	[ -z "$(checks 1 8)" ]
	[ "$(vigil ls | awk 'NR > 1 { print $1, $2 }')" = 'new certs' ]
}

@test "jobs that cannot be recorded on a full disk are not late, and the disk is reported once" {
	[ "$(id -u)" = 0 ] && unshare -m true 2>/dev/null ||
	    skip 'by design: no disk can be mounted here'
	minutes() {
		for m; do
			later "+${m}m" vigil run poll 1m -- true
			checks "$m"
		done
	}
	scenario() {
		mount -t tmpfs -o size=8m none store
		minutes 0 1
		cat /dev/zero >store/zero 2>/dev/null
		minutes {2..5}
		truncate -s -8K store/zero
		checks 6
		cat /dev/zero >>store/zero 2>/dev/null
		minutes {7..9}
		rm store/zero
		minutes 10 11
		checks 12 15
	}
	mkdir store
	unshare -m bash -c "$(declare -f faketime later checks minutes scenario); scenario" >mail
	cat mail
	mapfile -t lines <mail
	[ "${#lines[@]}" -eq 3 ]
	[[ ${lines[0]} == *': vigil: runs are not recorded'* && ${lines[1]} == *'resolved at'* ]]
	[[ ${lines[2]} == 'poll on '*' is late'* ]]
}

@test "a disk that was reported as nearly full is reported again when runs are lost" {
	[ "$(id -u)" = 0 ] && unshare -m true 2>/dev/null ||
	    skip 'by design: no disk can be mounted here'
	fill_disk() {
		mount -t tmpfs -o size=32m none store
		head -c 29M /dev/zero >store/zero
		vigil check
		cat /dev/zero >>store/zero 2>/dev/null
		for _ in 1 2 3; do vigil check; done
	}
	mkdir store
	unshare -m bash -c "$(declare -f fill_disk); fill_disk" >mail
	cat mail
	[ "$(grep -c ': vigil: runs are not recorded' mail)" -eq 1 ]
	run ! grep 'vigil: .*resolved at' mail
}
