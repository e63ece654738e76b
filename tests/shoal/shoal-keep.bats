# shoal backup never removes the last copy of a store, and restore finds it.
# shellcheck disable=SC2030,SC2031 # bats runs each test in a subshell

load lib/backup

setup() {
	cd "$BATS_TEST_TMPDIR" || return
	export STATE_DIRECTORY=$PWD/state HOME=$PWD
	export EVLOG_STORE=$PWD/events SAGARUN_STORE=$PWD/sagas VIGIL_STORE=$PWD/jobs
	export TALLY_STORE=$PWD/counters DLOCK_STORE=$PWD/locks
}

@test "the last backup of a replaced store is not pruned, and the replacement is reported once" {
	local good
	seq 1000 | evlog append -q a -t T
	vigil run job -- true
	vigil check --no-host
	back_up --keep 2 b
	good=$made
	rm -r events
	echo 1 | evlog append -q a -t T
	wait_for 10 next_second "$made"
	made=$(vigil run backup -- shoal backup --keep 2 b 2>/dev/null)
	vigil check --no-host | grep "evlog: the store was replaced.*stays in '$good'"
	for _ in 1 2 3; do back_up --keep 2 b 2>>later; done
	[ ! -s later ]
	[ "$(find b -maxdepth 2 -name '2*Z' | wc -l)" -eq 3 ]
	[ "$(cd "$good" && echo *)" = "CONTENTS evlog" ]
	run -73 shoal restore b
	[[ $output == *"evlog: an earlier store, which was not restored, is in '$good'"* ]]
	EVLOG_STORE=$PWD/first shoal restore "$good"
	evlog -s first read a -o data | cmp - <(seq 1000)
}

@test "pruning keeps the last backup that was made before a store lost data" {
	local good
	seq 3 | evlog append -q a -t T
	evlog backup early
	seq 3 | evlog append -q a -t T
	tally inc orders_total 41
	back_up --keep 1 b
	good=$made
	mv counters lost
	rm -r events
	evlog restore early
	tally inc orders_total
	back_up --keep 1 b
	back_up --keep 1 b
	[ "$(cd "$good" && echo *)" = "CONTENTS evlog tally" ]
	run -73 shoal restore --only tally "$good"
	[[ $output == *"orders_total.tally' exists and differs"* ]]
	rm counters/orders_total.tally
	shoal restore --only tally "$good"
	tally show | grep -x 'orders_total 41'
}

@test "a backup is not considered up to date just because a segment has the same name and size" {
	evlog init --segment-size 16K
	evlog backup empty
	for _ in 1 2 3; do seq -f '"a%0100g"' 100 | evlog append -q s -t T; done
	back_up b
	rm -r events
	evlog restore empty
	for _ in 1 2 3; do seq -f '"b%0100g"' 100 | evlog append -q s -t T; done
	back_up b
	evlog -s copy restore "$made/evlog"
	evlog -s copy export | cmp - <(evlog export)
}

@test "restore picks the most recent backup even if the clock jumped between backups" {
	needs_faketime
	echo 1 | evlog append -q a -t T
	faketime -f +400d shoal backup --keep 2 b
	echo 2 | evlog append -q a -t T
	back_up --keep 2 b
	echo 3 | evlog append -q a -t T
	faketime -f -400d shoal backup --keep 2 b
	[[ -d $made && $(find b -maxdepth 2 -name '2*Z' | wc -l) -eq 2 ]]
	rm -r events
	shoal restore b
	evlog read a -o data | cmp - <(seq 3)
}

# bats test_tags=quick
@test "a damaged store does not stop the others, and is restored from its last backup" {
	local good
	seq 3 | evlog append -q s -t T
	back_up --keep 1 b
	good=$made
	tally inc orders_total 41
	sed -i 's/ 2$/ 4/' events/log/*.evl
	wait_for 10 next_second "$made"
	run -74 --separate-stderr shoal backup --keep 1 b
	[[ $(state_of "$output" evlog) == failed && $(state_of "$output" tally) == saved ]]
	shoal restore --list b | grep '^evlog .* failed: damaged'
	rm -r events counters
	run -0 shoal restore b
	[[ $output == \
	    *"evlog: the newest backup lacks this store, so it is restored from '$good'"* ]]
	[ "$(evlog read s -o data | xargs)" = "1 2 3" ]
	tally show | grep -x 'orders_total 41'
}

# bats test_tags=quick
@test "--keep removes nothing that it did not write" {
	local first
	echo 1 | evlog append -q a -t T
	back_up --keep 1 b
	first=$made
	echo 'before the upgrade' >"$first/NOTES"
	mkdir "${first%/*}/20200101T000000Z"
	echo mine >"${first%/*}/20200101T000000Z/file"
	back_up --keep 1 b
	back_up --keep 1 b
	[[ -e $first/NOTES && ! -e $first/evlog && -e ${first%/*}/20200101T000000Z/file ]]
}

@test "a backup includes secret files only with --keys" {
	echo "SHOAL_BACKUP=$PWD/shop:$PWD/report.fence" >settings
	(umask 077 && echo secret-text >token)
	export SHOAL_ENV=$PWD/settings SHOAL_TOKEN_FILE=$PWD/token
	echo 1 | evlog -s shop append -q a -t T
	evlog -s shop export >before
	dlock fence --token 7 report.fence
	chmod -t report.fence # as older versions created it
	back_up b
	run -1 grep -r secret-text b
	shoal restore --list b | grep '^keys-token-.* left out: keys are saved only with --keys'
	back_up --keys b
	rm -r shop token
	dlock fence --token 9 report.fence
	shoal restore b
	[[ $(<token) == secret-text && $(stat -c %a token) == 600 ]]
	evlog -s shop export | cmp - before
	run -77 dlock fence --token 8 report.fence
	rm -r report.fence
	wait_for 10 next_second "$made"
	run -74 shoal backup b
	[[ $output == *"SHOAL_BACKUP names it, but there is no store"* ]]
	run -73 shoal restore "$made" # The event store still exists.
	[ -k report.fence ]
	run -77 dlock fence --token 6 report.fence
	dlock fence --token 7 report.fence
}

@test "a damaged copy of a counter is not restored" {
	tally inc orders_total 41
	back_up b
	printf x | dd of="$made/tally/orders_total.tally" bs=1 seek=100 conv=notrunc status=none
	rm -r counters
	run -74 shoal restore b
	[[ $output == *"its copy in the backup is damaged"* && -z $(ls -A counters) ]]
}

@test "events are unchanged after two rounds of backup and restore into stores with other names" {
	echo 1 | evlog append -q a -t T
	evlog export >before
	evlog backup one
	evlog -s second restore one
	evlog -s second backup two
	evlog -s third restore two
	evlog -s third export | cmp - before
}

@test "after a restore, a saga script still gets the large saved output of a finished step" {
	cat >script <<-'END'
		sagarun step dump -- sh -c 'echo ran >>runs; seq 300000' | wc -l
		[ -e restored ] || kill -9 $PPID $$
	END
	run -137 sagarun run big -i big -- sh -e script
	back_up --keys b
	rm -r sagas
	shoal restore b
	touch restored
	[ "$(sagarun run big -i big -- sh -e script)" = 300000 ]
	[ "$(<runs)" = ran ]
}

@test "restore fails if a lost breaker or --once record was created again before it" {
	export BREAKER_STORE=$PWD/breakers
	dlock --once=3650d yearly true
	breaker trip api
	back_up b
	breaker reset api
	shoal restore b
	mkdir lost
	mv breakers locks lost
	breaker -N api -- true
	run -1 dlock --once=3650d yearly false
	run -73 shoal restore b
	[[ $output == *yearly*differs*api.breaker*differs* ]]
}

@test "backup fails if it cannot open a default store" {
	[ "$EUID" -ne 0 ] || local as=(setpriv --bounding-set "-dac_override,-dac_read_search")
	unset SAGARUN_STORE
	sagarun run first -- true
	tally inc orders_total
	chmod 0 state
	run -74 "${as[@]}" shoal backup b
	[[ $output == *sagarun*'Permission denied'* ]]
}

@test "a missing store raises one alert, and is restored from the last backup that contains it" {
	use_noon_zone
	export BREAKER_STORE=$PWD/breakers
	echo 1 | evlog append -q a -t T
	tally inc orders_total 41
	dlock --once=3650d yearly true
	breaker trip api
	back_up --keep 1 b
	rm -r counters locks breakers
	for _ in 1 2; do
		wait_for 10 next_second "$made"
		made=$(vigil run backup -- shoal backup --keep 1 b 2>/dev/null)
		vigil check --no-host >>alerts
	done
	[[ $(wc -l <alerts) -eq 1 && $(<alerts) == *"tally: its store is gone"* ]]
	run -73 shoal restore b # the events were not lost
	tally show | grep -x 'orders_total 41'
	run ! breaker check api
	# The restored stores are saved again, and supersede their old copies.
	back_up --keep 1 b
	[ "$(find b -maxdepth 2 -name '2*Z')" = "$made" ]
	rm -r locks
	shoal restore --only dlock b
	run -78 dlock --once=3650d yearly false
}

@test "a damaged metric does not replace its last good copy" {
	echo 1 | evlog append -q a -t T
	tally inc orders_total 41
	back_up --keep 1 b
	echo garbage >counters/orders_total.tally
	wait_for 10 next_second "$made"
	run -74 shoal backup --keep 1 b
	rm -r counters
	shoal restore --only tally b
	tally show | grep -x 'orders_total 41'
}

@test "restore fails for each store that it leaves unchanged, and says if it is damaged" {
	export SHOAL_BACKUP=$PWD/shop
	seq 3 | evlog -s shop append -q s -t T
	tally inc orders_total
	back_up b
	run -73 shoal restore b
	[[ $output == *"shop' already contains this store"* ]]
	tally inc orders_total
	run -73 shoal restore --only tally b
	rm -r counters
	sed -i 's/ 2$/ 4/' shop/log/*.evl
	run -73 shoal restore b
	[[ $output == *"shop' exists, but cannot be verified; move it away"* ]]
}

@test "restore overwrites a new host's vigil store if its only data is a disk space alert" {
	vigil run job -- true
	vigil check --no-host
	back_up b
	rm -r jobs
	vigil run shoal-doctor -- true
	vigil check --disk 0% | grep disk
	shoal restore b
	[ "$(vigil ls --json | jq -r '.job // empty')" = job ]
}

@test "a backup run under vigil raises one alert for a damaged store" {
	watched() { vigil run -s watch backup -- shoal backup b; }
	seq 3 | evlog append -q s -t T
	tally inc orders_total
	sed -i 's/ 2$/ 4/' events/log/*.evl
	run -74 --separate-stderr watched
	made=$output
	run -0 vigil check -s watch --no-host
	[[ ${#lines[@]} -eq 1 && $output == *"evlog: damaged"* ]]
	rm -r counters
	wait_for 10 next_second "$made"
	run -74 watched
	vigil check -s watch --no-host | grep '^backup on .* failed: exit 74'
}

@test "restore --list never silently omits a store if the backup's CONTENTS file is damaged" {
	local round text at piece
	local pieces=('"' \\ '/' '..' '{' '}' ':' ',' $'\n' '\u0000' 99999999999999999999 '')
	RANDOM=${SEED:=$RANDOM}
	echo "SEED=$SEED"
	echo 1 | evlog append -q s -t T
	tally inc orders_total
	back_up b
	text=$(<"$made/CONTENTS")
	for ((round = 0; round < 60; round++)); do
		at=$((RANDOM % ${#text}))
		piece=${pieces[RANDOM % ${#pieces[@]}]}
		printf '%s\n' "${text::at}$piece${text:at + RANDOM % 8}" >"$made/CONTENTS"
		run --separate-stderr shoal restore --list "$made"
		echo "round $round: $status $stderr"
		if [ "$status" -eq 0 ]; then
			[ "${#lines[@]}" -eq 3 ]
		else
			[[ $status -ge 64 && $status -le 78 && $stderr == *CONTENTS* ]]
		fi
	done
}

@test "a backup includes the dcache counters of a state directory in SHOAL_BACKUP" {
	(unset DCACHE_STORE && STATE_DIRECTORY=$PWD/service dcache incr visits 41)
	SHOAL_BACKUP=$PWD/service back_up b
	rm -r service
	shoal restore b
	[ "$(dcache -s service/dcache get visits)" = 41 ]
}

@test "repeating an incomplete restore succeeds, and restores only the remaining stores" {
	export SHOAL_BACKUP=$PWD/shop
	echo 1 | evlog -s shop append -q s -t T
	echo 1 | evlog append -q s -t T
	vigil run job -- true
	vigil check --no-host
	tally inc orders_total 41
	back_up b
	mkdir lost
	mv events jobs counters shop lost
	tally inc orders_total
	run -73 shoal restore b
	rm -r counters
	run -0 shoal restore b
	[ "$output" = 'tally: restored' ]
	run -73 shoal restore b
}

# rebuild_host COUNT: sets $old to a backup, loses the host, makes COUNT backups as cron does, and
# then copies the old backups back.
rebuild_host() {
	export BREAKER_STORE=$PWD/breakers
	vigil run old-job -- true
	breaker trip api
	back_up b
	old=$made
	mkdir lost
	mv b jobs breakers lost
	rm -rf events
	vigil run shoal-doctor -- true
	for _ in $(seq "$1"); do back_up b; done
	cp -a lost/b .
}

run_suggested_command() { eval "${output##*run: }"; }

@test "on a rebuilt host, restore suggests the older backup if the newest backup lacks a store" {
	echo 1 | evlog append -q a -t T
	rebuild_host 1
	run -0 shoal restore "$made"
	[ -z "$output" ]
	run -66 shoal restore --only evlog b
	[[ $output == *"shoal restore --only evlog '$old'"* ]]
	run -66 shoal restore b
	run_suggested_command
	[ "$(evlog read a -o data)" = 1 ]
	vigil ls | grep old-job
	run ! breaker check api
	back_up b
	rm -r events jobs breakers
	shoal restore b
}

@test "on a rebuilt host, pruning keeps the backup that was made before the rebuild" {
	echo 1 | evlog append -q a -t T
	rebuild_host 1
	wait_for 10 next_second "$made"
	run -74 shoal backup --keep 1 b
	run -66 --separate-stderr shoal restore b
	output=$stderr run_suggested_command
	[ "$(evlog read a -o data)" = 1 ]
	vigil ls | grep old-job
}

@test "on a rebuilt host, pruning keeps a backup from before the rebuild even if it has no events" {
	rebuild_host 2
	run -66 shoal restore b
	[[ $output == *"breaker: "*"shoal restore '$old'"* ]]
	back_up --keep 1 b
	shoal restore b
	run ! breaker check api
}

@test "restore ignores a store that was removed from SHOAL_BACKUP before the last backup" {
	echo 1 | evlog append -q a -t T
	echo 1 | evlog -s shop append -q a -t T
	SHOAL_BACKUP=$PWD/shop back_up b
	back_up b
	rm -r events shop
	run -0 shoal restore b
	[[ $output == 'evlog: restored' && ! -e shop ]]
}
