# The current programs must be able to read and keep using a store of each kind that a release has
# written.  tests/released/write-stores creates these stores.
bats_require_minimum_version 1.5.0

load ../lib/faults
load ../lib/released_stores
load ../lib/sample_stores

setup() { cd "$BATS_TEST_TMPDIR" || exit; }
teardown() {
	[ -z "${daemon-}" ] || stop "$daemon"
}

opens_evlog() {
	export EVLOG_STORE=$PWD/evlog
	evlog verify --deep
	[ "$(evlog read order-2 -o data | jq -s 'map(.n) == [range(1; 301)]')" = true ]
	[ "$(evlog read order-3 -o data | jq -sc 'map(.n)')" = \
	    '[291,292,293,294,295,296,297,298,299,300]' ]
	[ "$(evlog read ticks | jq -c '[.id, .source, .data]')" = \
	    '["t-1","/host-a",{"ä":"\u0001 1.0"}]' ]
	[ "$(evlog fold order-1 -e sum.jq)" = 45151 ]
	[ "$(evlog version gone)" = none ]
	# The store still has the id of the handled command, and the consumer's position.
	echo '{}' | evlog handle order-1 -e sum.jq -i command-1 -q -- \
	    sh -c 'cat >/dev/null; echo "{\"type\":\"Paid\",\"data\":{\"n\":1}}"'
	[ "$(evlog version order-1)" = 300 ]
	[ "$(evlog consume mail 'order-*' -- wc -l)" = "" ]
	echo '{"n":0}' | evlog append -q order-3 -t Placed -x 299
	[ "$(evlog consume mail 'order-*' -- jq .data.n)" = 0 ]
	evlog verify
}

# bats test_tags=quick
@test "event stores written by a release still work" { each_release opens_evlog; }

retries_parked_event() {
	cd parked || return
	export EVLOG_STORE=$PWD/store
	# shellcheck disable=SC2016 # the command's variable
	evlog consume ship 'order-*' --parked -- sh -c 'echo "$EVLOG_HASH"' | diff hash.expected -
	[ "$(evlog cursor ls --json | jq .parked)" = 0 ]
}

@test "an event that a release has parked is retried with the same EVLOG_HASH" {
	each_release retries_parked_event parked
}

# Sagas save their variables since version 0.6.0, the first whose archive has the file "version".
has_saved_variables() { [ -e "$1/version" ]; }

# An older saga is undone only if the caller accepts its own variables.
recover_run() {
	if has_saved_variables ..; then
		sagarun run site --recover --force -- true
	else
		exits_with 78 sagarun run site --recover --force -- true
		[ ! -e did ]
		SAGARUN_FRESH='*' sagarun run site --recover --force -- true
	fi
}

opens_sagarun() {
	export SAGARUN_STORE=$PWD/sagarun DID=$PWD/did
	! has_saved_variables . || export SAGARUN_FRESH=DID
	[ "$(sagarun list --json | jq -r '[.id, .state] | join(" ")' | sort | paste -sd ,)" = \
	    "done committed,script open,undone undoing,waits waiting" ]
	sagarun run done.json -i "done" # already committed, so no step runs
	sagarun signal waits go
	sagarun resume waits
	exits_with 1 sagarun resume undone
	SAGARUN_FRESH='*' sagarun undo script --why 'its script has ended'
	[ "$(paste -sd ' ' did)" = "a a b -a -one" ]
}

# bats test_tags=quick
@test "sagas written by a release still work" { each_release opens_sagarun; }

recovers_saga_run() {
	cd saga-runs || return
	export SAGARUN_STORE=$PWD/store TARGET=other
	[ "$(sagas_in_state committed)" = committed ]
	exits_with 3 sagarun run site -- true
	recover_run
	# The dismissed run is not undone, and the crashed run is undone with its recorded variable.
	[ "$(<did)" = -copy:staging ]
}

@test "a release's crashed run of sagarun run NAME -- COMMAND is recovered" {
	each_release recovers_saga_run saga-runs
}

runs_registered_undo() {
	cd registrations || return
	export SAGARUN_STORE=$PWD/store TARGET=other
	recover_run
	[ "$(<did)" = 'staging a b: the old page' ]
}

@test "an undo that a release has registered gets its arguments, variables and files" {
	each_release runs_registered_undo registrations
}

opens_job_queue() { soon_after_writing check_job_queue; }
check_job_queue() {
	cd job-queue || return
	SAGARUN_STORE=$PWD/store check_sample_jobs
}

# bats test_tags=quick
@test "jobs written by a release still work" { each_release opens_job_queue job-queue; }

opens_dlock() {
	export DLOCK_STORE=$PWD/dlock
	# shellcheck disable=SC2016 # the command's variable
	[ "$(dlock job sh -c 'echo "$DLOCK_TOKEN"')" -gt 5 ]
}

# bats test_tags=quick
@test "fencing tokens keep increasing for locks written by a release" { each_release opens_dlock; }

# serves COMMAND...: starts a daemon on daemon.sock, and waits until it listens.
serves() {
	rm -f up
	"$@" --listen unix:daemon.sock --port-file up 2>>daemon.log 3>&- &
	daemon=$!
	wait_for 60 serves_or_ended
	[ -e up ] || {
		cat daemon.log
		return 1
	}
}
serves_or_ended() { [ -e up ] || gone "$daemon"; }

opens_raftd() {
	trap 'stop "$daemon"' EXIT
	export RAFTD_STORE=unix:daemon.sock
	raftctl wal check raftd
	serves raftd --data raftd --name r
	seq 60 | sed '/^7$/d; s/.*/value-&/' | sort >wanted
	raftctl export k/ --timeout 60s | jq -r .value | sort | diff wanted -
	[ "$(raftctl get first)" = 1 ]
	exits_with 1 raftctl get k/7
	# shellcheck disable=SC2016 # the command's variable
	token=$(DLOCK_STORE=$RAFTD_STORE dlock job sh -c 'echo "$DLOCK_TOKEN"')
	[ "$token" -gt "$(<raftd.token)" ]
	raftctl put first 2
	raftctl snapshot restore backup.snap
	[ "$(raftctl get first)" = 1 ]
	raftctl export k/ | jq -r .value | sort | diff wanted -
}

# bats test_tags=quick
@test "a raftd data directory and backup written by a release still work" {
	each_release opens_raftd
}

opens_tally() {
	export TALLY_STORE=$PWD/tally SPAN_STORE=$PWD/span
	tally inc orders_total shop=a
	tally observe size_bytes 7
	tally show >shown
	grep -x 'orders_total{shop="a"} 4' shown
	grep -x 'depth -2.5' shown
	grep -x 'size_bytes_bucket{le="10"} 2' shown
	span tree | grep '^  inner .*ok$'
}

# bats test_tags=quick
@test "metrics and traces written by a release still work" { each_release opens_tally tally; }

opens_chordd() {
	trap 'stop "$daemon"' EXIT
	export CHORDD_STORE=unix:daemon.sock
	serves chordd --data chordd --replicas 1
	for i in {1..20}; do
		[ "$i" -eq 7 ] || [ "$(chordctl get "name-$i" --timeout 60s)" = "value-$i" ]
	done
	exits_with 1 chordctl get name-7
	[ "$(chordctl cat "$(<chordd.id)")" = 'a value' ]
	chordctl put name-1 new
	[ "$(chordctl get name-1)" = new ]
}

# bats test_tags=quick
@test "a chordd data directory written by a release still works" { each_release opens_chordd; }

opens_team_stores() {
	cd team || return
	trap 'stop "$daemon"' EXIT
	export {RAFTD,CHORDD}_STORE=unix:daemon.sock
	serves raftd --data raftd --name r
	[ "$(raftctl get bank/key --timeout 60s)" = 1 ]
	SHOAL_TOKEN=$(<ci.token) raftctl put shop/key 1
	SHOAL_TOKEN=$(<ci.token) exits_with 77 raftctl get bank/key
	stop "$daemon"
	serves chordd --data chordd --replicas 1
	chordctl get shop/large --timeout 60s >large
	yes 'a line of a large value' | head -c 3M | cmp - large
	BREAKER_STORE=$PWD/breakers exits_with 75 breaker -N shop/api -- true
}

@test "a team's token, large value and breaker written by a release still work" {
	each_release opens_team_stores team
}

opens_dcache() { soon_after_writing check_cache; }
check_cache() {
	export DCACHE_STORE=$PWD/dcache
	[ "$(dcache get greeting)" = 'hello, ä' ]
	[ "$(dcache incr visits)" = 42 ]
	[ "$(dcache run --key rates --tag money 3650d -- echo new)" = 1.09 ]
	dcache forget --tag money
	[ "$(dcache run --key rates --tag money 3650d -- echo new)" = new ]
}

# bats test_tags=quick
@test "a cache written by a release keeps its values, cached results and tags" {
	each_release opens_dcache dcache
}

opens_result() { soon_after_writing check_result; }
check_result() {
	cd result || return
	DCACHE_STORE=$PWD/store check_sample_result
}

@test "the files of a result that a release has cached are restored" {
	needs_sample_result
	each_release opens_result result
}

opens_git_result() { soon_after_writing check_git_result; }
check_git_result() {
	cd git-result/sources || return
	git init -q
	export DCACHE_STORE=$PWD/../store
	[ "$(dcache ls --results --json | wc -l)" -eq 1 ]
	dcache run 3650d --git . -- date +%s%N >../new
	run -1 cmp -s ../expected ../new
	dcache run 3650d --git . -- date +%s%N | cmp ../new -
}

@test "a result that a release has cached without its variables is listed, and computed once more" {
	needs git
	each_release opens_git_result git-result
}

@test "a result of 0.5.0 with --key and --git hits, but replaces no other file" {
	build() { dcache run 3650d --key site --git . --output site -- touch site/ran; }
	needs git
	needs_sample_result
	unpack_case dcache-git-key
	export DCACHE_STORE=$PWD/store
	cd sources && git init -q
	for _ in missing present; do build; done
	[ "$(ls site) $(<site/page)" = 'page old' ]
	echo mine >site/page
	build
	[[ -e site/ran && $(<site/page) == mine ]]
}

opens_guards() {
	export BREAKER_STORE=$PWD/breaker RATELIMIT_STORE=$PWD/ratelimit DLOCK_STORE=$PWD/bulkhead
	[ "$(breaker status --json | jq -r '"\(.name) \(.state) \(.calls) \(.failures)"' |
	    paste -sd ,)" = 'api closed 2 1,down half-open 2 2,stopped tripped 0 0' ]
	exits_with 75 breaker -N stopped -- true
	breaker -N down -- true
	[ "$(breaker status down --json | jq -r .state)" = closed ]
	[ "$(ratelimit status mail --json | jq -r '"\(.interval_ns) \(.burst)"')" = \
	    '86400000000000 2' ]
	ratelimit -N mail --burst 2 -w 0 1/24h -- true 2>warnings
	bulkhead -N pool -j 2 -w 0 -- bulkhead -N pool -j 2 -w 0 -- true 2>>warnings
	[ ! -s warnings ]
}

@test "breakers, rate limits and bulkheads written by a release still work" {
	each_release opens_guards breaker
}

restores_backup() {
	local raftd backup=("$PWD"/backups/db1/2*)
	mkdir new-host
	cp sum.jq done.json did new-host
	cd new-host || return
	export EVLOG_STORE=$PWD/evlog SAGARUN_STORE=$PWD/sagarun VIGIL_STORE=$PWD/vigil
	export RAFTD_STORE=unix:raftd.sock CHORDD_STORE=unix:daemon.sock
	raftd --data raftd --listen unix:raftd.sock 2>raftd.log 3>&- &
	raftd=$!
	trap 'stop "$raftd"; stop "${daemon-}"' EXIT
	serves chordd --data chordd --replicas 1
	raftctl put ready 1 --timeout 60s
	chordctl check -q -w 60s
	shoal restore --shared "${backup[0]}"
	[ "$(evlog fold order-1 -e sum.jq)" = 45151 ]
	[ "$(sagarun list --state committed --json | jq -r .id)" = "done" ]
	[ "$(vigil ls --json | jq -r 'select(.job == "certs").status')" = 3 ]
	[ "$(raftctl get k/60)" = value-60 ]
	[ "$(chordctl get name-20)" = value-20 ]
	# Backups of version 0.1.0 have no list of contents, and no counters.
	if [ -e "${backup[0]}/CONTENTS" ]; then
		TALLY_STORE=../state tally show | grep -x 'orders_total{shop="a"} 3'
		[ "$(dcache incr visits)" = 42 ]
		exits_with 75 breaker -N stopped -- true
		[ "$(ratelimit status mail --json | jq .burst)" = 2 ]
	fi
	stop "$raftd"
	stop "$daemon"
	trap - EXIT
}

@test "a release's backup of all stores is restored on a new host" {
	each_release restores_backup backups
}
