# Tests how shoal reports the problems of a host, and how it backs up and restores the stores.
# shellcheck disable=SC2030,SC2031 # bats runs each test in a subshell
bats_require_minimum_version 1.5.0

load ../raftd/lib/raftd
load ../lib/examples
load ../lib/faults
load ../lib/verdict

setup() {
	raftd_setup
	export STATE_DIRECTORY=$PWD/state HOME=$PWD
	export EVLOG_STORE=$PWD/events SAGARUN_STORE=$PWD/sagas VIGIL_STORE=$PWD/jobs
	export DLOCK_STORE=$PWD/locks
}

teardown() { raftd_teardown; }

# A fleet saves the cluster's data once an hour, so some tests must not span two hours.
hour_has_time_left() { ((EPOCHSECONDS % 3600 < 3540)); }

# bats test_tags=quick
@test "the examples of the man page run as they stand" {
	echo 30 | evlog append -q order-42 -t Placed
	run_examples "$BATS_TEST_DIRNAME/../../man/shoal.1"
	evlog read order-42 | grep Placed
}

# bats test_tags=quick
@test "a usage error exits with status 64 and prints one line" {
	assert_usage_errors shoal <<-'END'
		nosuchverb
		doctor x
		backup
		backup a b
		backup --keep 0 x
		restore
	END
}

# bats test_tags=quick
@test "upgrade refuses a directory, which needs no upgrade" {
	run -64 shoal upgrade events
	[[ $output == *'only stores in PostgreSQL need upgrades'* && ! -e events ]]
}

# bats test_tags=quick
@test "a host that uses no stores is healthy" {
	run --separate-stderr shoal doctor
	[[ $status -eq 0 && -z $output && -z $stderr ]]
	run --separate-stderr shoal
	[[ $status -eq 0 && -z $output && $stderr == *"no tool is in use on this host yet"* ]]
	[[ ! -e state && ! -e events && ! -e locks ]]
	run shoal backup copies
	[[ $status -eq 66 && ! -e copies ]]
}

# bats test_tags=quick
@test "doctor is silent on a healthy host, and prints one line for each problem" {
	start_raftd
	seq 3 | evlog append -q s -t T
	evlog consume good s -n 1 -- cat >/dev/null
	vigil run fine -- true
	shoal doctor
	exits_with 65 evlog consume bad s -n 1 -- sh -c 'exit 65' 2>/dev/null
	vigil run broken -- false || :
	run --separate-stderr shoal doctor
	[[ $status -eq 1 && -z $stderr ]]
	[[ $output == *"evlog: consumer bad has parked 3 events: "* ]]
	[[ $output == *"vigil: job broken on "*": FAILED"* && $output != *fine* ]]
	[ "$(shoal doctor --json | jq -r .part | sort | uniq -c | xargs)" = "1 evlog 1 vigil" ]
	[ "$(shoal status --json | jq -r 'select(.well) | .part' | xargs)" = raftd ]
	shoal | grep -q '^! *evlog '
}

# bats test_tags=quick
@test "jobs lists the jobs of dlock --once with their results" {
	dlock --once=1d nightly true
	run -3 dlock --once=1d report sh -c 'exit 3'
	run -0 shoal jobs
	[[ $output == *nightly*report* ]]
	[ "$(shoal jobs --json | jq -r '"\(.name) \(.status)"' | xargs)" = 'nightly 0 report 3' ]
}

@test "doctor run as a vigil job does not report the failure of its own previous run" {
	run -3 vigil run shoal-doctor 5m -- sh -c 'echo "$VIGIL_JOB"; exit 3'
	[ "$output" = shoal-doctor ]
	run -1 shoal doctor
	vigil run shoal-doctor 5m -- shoal doctor
	shoal doctor
	vigil run broken -- false || :
	# Without VIGIL_NOTICE, as under an older vigil run, doctor cannot pass its problems to
	# vigil.
	run -1 vigil run shoal-doctor 5m -- env -u VIGIL_NOTICE shoal doctor
	[[ $output == *"job broken on "* && $output != *shoal-doctor* ]]
}

@test "doctor reports a server that does not reply, and stuck sagas" {
	echo '{"saga":"s","steps":[
	    {"id":"a","run":["sleep","60"],"once":true,"timeout":"50ms"}]}' >s.json
	exits_with 3 sagarun run s.json -i x
	export RAFTD_STORE=unix:$PWD/nobody
	run shoal doctor
	[[ $status -eq 1 && $output == *"raftd: "* ]]
	[[ ${lines[-1]} == "sagarun: saga x is stuck: sagarun status x" ]]
}

# bats test_tags=quick
@test "each problem is reported in one line that says how to fix it" {
	export RAFTD_STORE=unix:$PWD/nobody DLOCK_STORE=unix:$PWD/nobody
	run shoal doctor
	[[ ${#lines[@]} -eq 2 && ${lines[1]} == "dlock: lock: "*": start the server"* ]]
	export DCACHE_STORE=memcached://127.0.0.1:1,127.0.0.1:2
	[ "$(shoal doctor | grep -c '^dcache: server 127.0.0.1:[12] is down: ')" = 2 ]
	[ "$(shoal status --json | jq -r 'select(.part == "dcache").state')" = "0 of 2 servers up" ]
}

@test "doctor finds the stuck saga in a list of more than a million sagas" {
	mkdir bin sagas
	touch sagas/FORMAT
	cp "$B/bin/shoal" bin
	cat >bin/sagarun <<-'END'
		#!/bin/sh
		yes '{"id":"one-of-many-sagas","saga":"s","state":"committed"}' | head -n 1200000
		echo '{"id":"x","saga":"s","state":"stuck"}'
	END
	chmod +x bin/sagarun
	run bin/shoal doctor
	[[ $status -eq 1 && $output == "sagarun: saga x is stuck: sagarun status x" ]]
}

@test "an empty directory is not treated as a store" {
	mkdir events events/lost+found sagas
	run shoal doctor
	[[ $status -eq 0 && -z $output ]]
	unset EVLOG_STORE SAGARUN_STORE # all tools now share one default directory
	dlock x true
	run shoal doctor
	[[ $status -eq 0 && -z $output ]]
}

@test "doctor reports a consumer whose lag exceeds --max-lag" {
	seq 20 | evlog append -q s -t T
	evlog cursor set slow 1
	shoal doctor
	run shoal doctor --max-lag 5
	[[ $status -eq 1 && $output == *"consumer slow is "*" events behind"* ]]
}

@test "a host is restored from its newest backup, and older backups are unchanged" {
	local first second
	seq 3 | evlog append -q s -t T
	echo '{"saga":"s","steps":[{"id":"a","run":["true"]}]}' >s.json
	sagarun run s.json -i x
	vigil run job -- true
	vigil check --no-host
	first=$(shoal backup copies)
	evlog -s events export >first
	seq 4 6 | evlog append -q s -t T
	wait_for 10 next_second "$first"
	second=$(shoal backup copies)
	[[ $second != "$first" && -d $second/evlog && -d $second/sagarun && -d $second/vigil ]]
	evlog restore --check "$first/evlog"
	evlog export >second
	evlog -s older restore "$first/evlog"
	cmp <(evlog -s older read --all -o data) <(seq 3)

	run --separate-stderr shoal restore copies
	[[ $status -eq 73 && $stderr == *"evlog: "* ]] # the stores still exist
	rm -r events sagas jobs
	mkdir -p copies/vigil/20200101T000000Z # as from a host named vigil
	run --separate-stderr shoal restore copies
	[[ $status -eq 0 && $output == $'evlog: restored\nsagarun: restored\nvigil: restored' ]]
	evlog export | cmp - second
	[ "$(sagarun list --json | jq -r .state)" = committed ]
	[ "$(vigil ls --json | jq -r .job)" = job ]
}
# A backup is named after its time in seconds, so the next backup must wait for a later second.
next_second() { [[ $(date -u +%Y%m%dT%H%M%SZ) > ${1##*/} ]]; }

@test "the last N backups are kept, and the leftovers of a killed backup are removed" {
	local last
	echo 1 | evlog append -q s -t T
	for _ in 1 2 3; do
		last=$(shoal backup --keep 2 copies)
		mkdir -p "${last%/*}/20200101T000000Z.part/evlog/log"
		wait_for 10 next_second "$last"
	done
	last=$(shoal backup --keep 2 copies)
	run ls "${last%/*}"
	[[ ${#lines[@]} -eq 3 && ${lines[1]} == "${last##*/}" && ${lines[2]} == lock ]]
}

@test "while the cluster is down, local stores are saved and no older backup is removed" {
	local before
	echo 1 | evlog append -q s -t T
	before=$(shoal backup --keep 1 copies)
	wait_for 10 next_second "$before"
	export RAFTD_STORE=unix:$PWD/nobody
	run --separate-stderr shoal backup --keep 1 copies
	[[ $status -eq 74 && $stderr == *"raftd: "*"lacks 1 store; all other stores were saved" ]]
	evlog restore --check "$output/evlog"
	[ "$(cd "$output" && echo *)" = "CONTENTS evlog" ]
	[ -d "$before" ]
}

@test "a cluster without a majority does not block the backup of a host" {
	echo 1 | evlog append -q s -t T
	start_raftd --data node --bootstrap-expect 3
	shoal status >table 3>&- &
	run --separate-stderr timeout 300 shoal backup copies
	[[ $status -eq 74 && $stderr == *"raftd: "*"No cluster leader"* ]]
	evlog restore --check "$output/evlog"
	wait $!
	grep '^! *raftd *0 of 0 members up, no leader ' table
}

@test "a new backup is valid even if the previous backup is damaged" {
	local last
	evlog init --segment-size 16K
	for _ in 1 2 3; do seq -f '"%0100g"' 100 | evlog append -q s -t T; done
	last=$(shoal backup copies)
	sed -i '0,/00011/s//00012/' "$last/evlog/log/0000000000000001.evl" # sed creates a new file
	run ! evlog restore --check "$last/evlog"
	wait_for 10 next_second "$last"
	run --separate-stderr shoal backup copies
	[[ $status -eq 0 && $stderr == *"evlog: its copy in '$last' is damaged"* ]]
	rm -r events
	echo 2 | evlog append -q s -t T
	wait_for 10 next_second "$output"
	last=$(shoal backup copies)
	evlog -s new restore "$last/evlog"
	[ "$(evlog -s new read s -o data)" = 2 ]
}

@test "a damaged store is not backed up" {
	seq 3 | evlog append -q s -t T
	sed -i 's/ 2$/ 4/' events/log/*.evl
	run --separate-stderr shoal backup copies
	[[ $status -eq 74 && -z $output && $stderr == *"evlog: damaged: "* ]]
}

@test "if two backups run at once, the second does nothing" {
	local first
	start_raftd
	kill -STOP "$raftd"
	shoal backup copies 3>&- &
	first=$!
	wait_for 60 is_begun
	run shoal backup copies
	kill -CONT "$raftd"
	[[ $status -eq 75 && $output == *"another shoal backup uses"* ]]
	wait "$first"
}
is_begun() { compgen -G 'copies/*/*.part' >/dev/null; }

@test "the last backups of a missing store are not rotated out" {
	local last
	echo 1 | evlog append -q s -t T
	vigil run job -- true
	vigil check --no-host
	last=$(shoal backup --keep 1 copies)
	mv events elsewhere
	wait_for 10 next_second "$last"
	run --separate-stderr shoal backup --keep 1 copies
	[[ $status -eq 74 && $stderr == *"evlog: its store is gone"* ]]
	[[ -d $last/evlog && -d $output/vigil ]]
	mkdir events # an empty mount point
	wait_for 10 next_second "$output"
	run --separate-stderr shoal backup --keep 1 copies
	[[ $status -eq 74 && $stderr == *"evlog: its store is gone"* ]]
	shoal restore copies || [ $? -eq 73 ]
	[ "$(evlog read s -o data)" = 1 ]
}

@test "if the disk fills during a backup, older backups are kept and the next backup has space" {
	local last
	seq 1000 | evlog append -q s -t T
	mkdir copies
	set_disk_faults copies
	last=$(shoal backup --keep 1 copies)
	seq 1000 | evlog append -q s -t T
	wait_for 10 next_second "$last"
	set_disk_faults copies "full 1000"
	run --separate-stderr with_faulty_disk copies shoal backup --keep 1 copies
	[[ $status -eq 74 && -z $output && $stderr == *"No space left"* ]]
	[ "$(cd copies/* && echo *)" = "${last##*/} lock" ]
	set_disk_faults copies
	last=$(with_faulty_disk copies shoal backup --keep 1 copies)
	[ "$(cd copies/* && echo *)" = "${last##*/} lock" ]
	evlog restore --check "$last/evlog"
}

@test "the last backup that contains the cluster's data is kept, and restore finds it" {
	local first last
	wait_for 90 hour_has_time_left
	start_raftd
	raftctl put a 1
	echo 1 | evlog append -q s -t T
	first=$(shoal backup --shared --keep 1 copies)
	needs_host_names
	./on other shoal backup elsewhere
	wait_for 10 next_second "$first"
	last=$(shoal backup --keep 1 copies)
	[[ -e $first/raftd.snap && ! -e $last/raftd.snap ]]
	raftctl put a 2
	mv "${first%/*}" copies/other
	mkdir "${first%/*}"
	mv "copies/other/${last##*/}" "$last"
	rm -r events
	run -66 --separate-stderr shoal restore --shared copies
	first=copies/other/${first##*/}
	[[ $stderr == *"of raftd, run: raftctl import '$first/raftd.snap'" ]]
	eval "${stderr##*run: }"
	[ "$(raftctl get a)" = 1 ]
	mkdir -p "$first/evlog"
	wait_for 10 next_second "$last"
	shoal backup --shared --keep 1 copies
	[ ! -e "$last" ]
}

@test "a store that is not a directory is reported as a problem, not as unused" {
	echo x >events
	run shoal doctor
	[[ $status -eq 1 && $output == "evlog: "* ]]
	run shoal backup copies
	[ "$status" -eq 74 ]
}

@test "doctor needs no free disk space" {
	echo 1 | evlog append -q s -t T
	TMPDIR=/dev/null shoal doctor
	exits_with 65 evlog consume bad s -n 1 -- sh -c 'exit 65' 2>/dev/null
	TMPDIR=/dev/null run shoal doctor
	[[ $status -eq 1 && $output == "evlog: consumer bad "* ]]
}

@test "a host that cannot save its own stores leaves the cluster's backup to other hosts" {
	local saved
	wait_for 90 hour_has_time_left
	start_raftd
	echo x >events
	run -74 shoal backup one
	rm events
	needs_host_names
	saved=$(./on other shoal backup two)
	[ -e "$saved/raftd.snap" ]
	saved=$(shoal backup three)
	run shoal restore --shared "$saved"
	[[ $status -eq 66 ]]
	run shoal restore --shared three
	[[ $status -eq 66 && $output == *"no data of the raftd cluster or chordd ring"* ]]
}

@test "only one host of a fleet backs up the cluster's data each hour" {
	local one two three
	wait_for 90 hour_has_time_left
	start_raftd
	raftctl put a 1
	needs_host_names
	one=$(./on other shoal backup one)
	two=$(shoal backup two || :)
	[ -e "$one/raftd.snap" ]
	[[ ! -e $two/raftd.snap ]]
	three=$(shoal backup --shared three)
	raftctl snapshot verify "$three/raftd.snap"
	raftctl put a 2
	run --separate-stderr shoal restore three
	[[ $status -eq 0 && $stderr == *--shared* && $(raftctl get a) == 2 ]]
	shoal restore --shared three
	[ "$(raftctl get a)" = 1 ]
}

# leaves_cluster_out BACKUP: makes a backup after BACKUP, and succeeds if it omits the cluster.
leaves_cluster_out() {
	local made
	./on other shoal backup "$(mktemp -d other.XXXXXX)" && wait_for 10 next_second "$1" &&
	    made=$(shoal backup --keep 1 copies) && [ ! -e "$made/raftd.snap" ]
}

@test "backup warns that the cluster was replaced, and keeps the old cluster's last backup" {
	local first last
	wait_for 90 hour_has_time_left
	start_raftd
	raftctl put a 1
	echo 1 | evlog append -q s -t T
	first=$(shoal backup --shared --keep 1 copies)
	stop "$raftd"
	start_raftd --data new
	wait_for 10 next_second "$first"
	run -0 --separate-stderr shoal backup --shared --keep 1 copies
	[[ $stderr == *"raftd: the store was replaced"* && -e $first/raftd.snap ]]
	# Another host makes this hour's backup of the cluster, so the next backup omits it.
	last=$output
	needs_host_names
	wait_for 60 leaves_cluster_out "$last"
	run -66 shoal restore --only raftd.snap copies
	[[ $output == *"raftctl import '$last/raftd.snap'"* ]]
	shoal restore --only raftd.snap "$first"
	[ "$(raftctl get a)" = 1 ]
}

@test "a restore keeps newer keys, held locks and the completed periods of dlock --once" {
	local holder
	use_noon_zone
	start_raftd
	export DLOCK_STORE=$RAFTD_STORE
	raftctl put old 1
	raftctl put --ttl 1h temporary 1
	dlock held true
	shoal backup --shared copies
	raftctl put old 2
	raftctl put newer 1
	raftctl del temporary
	dlock --once=1d nightly mkdir nightly
	mkfifo go
	dlock --ttl 2m held sh -c 'echo $DLOCK_TOKEN >token; timeout 60 cat go' 3>&- &
	holder=$!
	wait_for 60 test -s token
	run -0 --separate-stderr shoal restore --only raftd copies
	[ "$output" = 'raftd: restored' ]
	[ "$(raftctl get old) $(raftctl get newer)" = '1 1' ]
	run -1 raftctl get temporary
	run ! dlock -n held true
	dlock --once=1d nightly mkdir nightly
	echo >go
	wait "$holder"
	[ "$(dlock held printenv DLOCK_TOKEN)" -gt "$(<token)" ]
	truncate -s 0 copies/*/*/raftd.snap
	run -65 shoal restore --shared copies
}

# bats test_tags=quick
@test "shoal grants prints SQL for the role that it is given" {
	run -0 shoal grants worker app
	[[ ${lines[0]} == 'GRANT '*' TO "app";' ]]
}

@test "shoal grants omits the schema of a tool that uses no database" {
	export EVLOG_STORE=$PWD/old SHOAL_STORE=postgresql:///shop
	unset SAGARUN_STORE DLOCK_STORE RATELIMIT_STORE
	run -0 shoal grants worker
	[[ $output == *shoal_sagarun* && $output != *shoal_evlog* ]]
}

@test "shoal grants states the limit for the name of a role" {
	run -64 shoal grants app "$(printf %064d 0)"
	[[ $output == *'at most 63 bytes'* ]]
}

@test "a host whose only store is a bucket is warned that buckets are not backed up" {
	DLOCK_STORE=s3://bucket/locks run -66 shoal backup copies
	[[ $output == *'buckets'*'are not backed up'* ]]
}

@test "a store is restored to a volume that contains only lost+found" {
	echo 1 | evlog append -q s -t T
	shoal backup copies
	rm -r events
	mkdir -p events/lost+found
	touch events/other
	run -73 shoal restore copies
	mv events/other events/lost+found
	shoal restore copies
	[[ $(evlog read s -o data) == 1 && -e events/lost+found/other ]]
	shoal doctor
}

@test "a backup syncs many dcache counters with one syncfs call, and fails if that call fails" {
	needs strace
	export ASAN_OPTIONS=${ASAN_OPTIONS-}:detect_leaks=0
	seq 300 | xargs -n 1 dcache incr >/dev/null
	strace -o calls -e trace=fsync,syncfs shoal backup copies
	(($(grep -c ^fsync calls) < 150 && $(grep -c ^syncfs calls) == 1))
	run -74 strace -o calls -e inject=syncfs:error=EIO shoal backup failed
	[[ $output == *'no backup was made'* ]]
	rm -r state
	shoal restore copies
	[ "$(dcache incr 300)" = 2 ]
}

@test "a restore syncs many dcache counters in batches, and names no file before its sync" {
	needs strace
	export ASAN_OPTIONS=${ASAN_OPTIONS-}:detect_leaks=0
	seq 400 | xargs -n 1 dcache incr >/dev/null
	shoal backup copies
	rm -r state
	run -74 strace -o calls -e inject=syncfs:error=EIO shoal restore copies
	[ "$(find state -name 'v-*' | wc -l)" = 100 ]
	[ -z "$(find state -name '.restore.*')" ]
	rm -r state
	strace -o calls -e trace=fsync,syncfs shoal restore copies
	(($(grep -c ^fsync calls) < 150 && $(grep -c ^syncfs calls) == 2))
	[ "$(seq 400 | xargs -n 1 dcache incr | uniq)" = 2 ]
	[ -z "$(find state -name '.restore.*')" ]
}

@test "restore accepts the backup of a new, empty cluster if the old cluster held only locks" {
	local first
	start_raftd
	dlock --store "$RAFTD_STORE" --once=1d job true
	first=$(shoal backup copies)
	stop "$raftd"
	start_raftd --data new
	wait_for 10 next_second "$first"
	shoal backup copies
	shoal restore --only raftd copies
}

@test "restore refuses the backup of a new, empty cluster if the old cluster's backup has data" {
	local first
	start_raftd
	raftctl put a 1
	first=$(shoal backup copies)
	stop "$raftd"
	start_raftd --data new
	wait_for 10 next_second "$first"
	run -0 --separate-stderr shoal backup copies
	wait_for 10 next_second "$output"
	run -66 shoal restore --only raftd copies
	[[ $output == *"$first"*'no data was restored'* && $output != *'raftd: restored'* ]]
	[ "$(shoal restore --only raftd "$first")" = 'raftd: restored' ]
	shoal backup copies
	shoal restore --only raftd copies
}

# bats test_tags=quick
@test "a nightly backup succeeds without the stores in PostgreSQL, and its record names them" {
	evlog init
	SAGARUN_STORE=postgresql:///shop vigil run nightly -- shoal backup backups \
	    >/dev/null 2>&1
	[ -z "$(vigil check --no-host)" ]
	vigil show nightly | grep 'stores in PostgreSQL are not included.*: sagarun'
	shoal restore --list backups | grep '^sagarun .*left out: .*pg_dump'
}

# bats test_tags=quick
@test "init refuses a store that is not in PostgreSQL, and creates nothing" {
	run -64 shoal init
	run -64 shoal init new-store
	[[ $output == *postgresql://* && ! -e new-store ]]
}
