# The overview that shoal doctor adds to its run for the page of vigil serve.
# shellcheck disable=SC2030,SC2031 # bats runs each test in a subshell

load ../raftd/lib/raftd
load lib/doctor

setup() {
	raftd_setup
	doctor_setup
}
teardown() {
	touch finish
	stop_started
	raftd_teardown
}

# examine [WRAPPER...]: runs doctor, and writes its overview to the file "overview".
examine() {
	vigil run d -- "$@" shoal doctor >printed || :
	vigil log -n 1 --json d | jq -c .overview | tee overview
}

part_has() { jq -e "[.parts[] | select(.kind == \"$1\")][0] | $2" overview; }
problem() { jq -er --arg id "$1" ".problems[] | select(.id | startswith(\$id)).$2" overview; }

# Runs the command of a problem in a shell that does not know the stores.
paste_command() { env -i PATH="$PATH" HOME="$HOME" sh -c "$(problem "$1" command)"; }

start_holder() {
	dlock "$@" sh -c 'until [ -e finish ]; do sleep 0.1; done' SECRET 3>&- &
	started $!
}
lock_has_processes() { [ "$(dlock who --json "$1" | wc -l)" -eq "$2" ]; }

check_lock_rows() {
	local first
	start_holder -s db
	first=$!
	wait_for 60 lock_has_processes db 1
	start_holder -s db
	wait_for 60 lock_has_processes db 2
	start_holder db
	start_holder alone
	wait_for 60 lock_has_processes db 3
	wait_for 60 lock_has_processes alone 1
	examine
	part_has locks '[.rows[] | [.name, .holders, .waiters]] == [["db",2,1], ["alone",null,0]]'
	part_has locks ".rows[0] | .pid == $first and .host and .since and .program == \"sh\""
	run ! grep SECRET overview
}

@test "a lock whose only waiters are standbys is not busy" {
	start_holder --restart web
	start_holder --restart web
	wait_for 60 lock_has_processes web 2
	examine
	part_has locks '.busy == null and (.rows[0] | .waiters == 1 and .standbys == 1)'
	start_holder web
	wait_for 60 lock_has_processes web 3
	examine
	part_has locks '.busy and (.rows[0] | .waiters == 2 and .standbys == 1)'
}

@test "the overview has no sections for stores with nothing to report" {
	start_holder dlock-doctor
	wait_for 60 lock_has_processes dlock-doctor 1
	dlock job true
	breaker -N api -- true
	echo 1 | evlog append -q s -t T
	examine
	jq -e '.parts == [] and .problems == []' overview
}

@test "the overview shows a lock's oldest holder and its waiters, but no command arguments" {
	check_lock_rows
}

@test "the overview shows a cluster's locks, its leader and a member that is down" {
	use_cluster
	DLOCK_STORE=$RAFTD_STORE check_lock_rows
	stop_node c
	cluster_settles raftd/member/c
	examine
	part_has cluster '.bad and .scope and (.rows[0] | .name == "c" and .state == "down")'
	part_has cluster "[.rows[] | select(.role == \"leader\").name] == [\"$(leader)\"]"
	[ "$(problem raftd/member/c command)" = 'raftctl doctor' ]
}

@test "the overview shows the step at which a saga is stuck or waiting, but no command output" {
	export SAGARUN_STORE="$PWD/it's \$HOME"
	echo '{"saga":"order","steps":[{"id":"ship","run":"true","pivot":true},
		{"id":"pay","run":"echo SECRET >&2; exit 65","retry":{"max":1}}]}' >order.json
	echo '{"saga":"deploy","steps":[{"id":"review","wait":{"signal":"go"}}]}' >deploy.json
	exits_with 3 sagarun run order.json
	exits_with 4 sagarun run deploy.json -w 0
	examine
	part_has sagas '[.rows[] | [.name, .state, .step, .exit, .signal, .bad]] ==
		[["order","stuck","pay",65,null,true],
		 ["deploy","waiting","review",null,"go",null]]'
	[ "$(problem sagarun/stuck title)" = 'Saga order is stuck at step pay' ]
	[[ $(paste_command sagarun/stuck) == *'sagarun retry'* ]]
	[ "$(shoal doctor)" = "$(<printed)" ]
	run ! grep SECRET overview
}

@test "a stuck undo is distinguished from a stuck step" {
	echo '{"saga":"site","steps":[{"id":"upload","run":"true","undo":"exit 65"},
		{"id":"switch","run":"false"}]}' >site.json
	exits_with 3 sagarun run site.json
	examine
	[ "$(problem sagarun/stuck title)" = 'Saga site is stuck while undoing step upload' ]
	part_has sagas '.rows[0].undo'
}

@test "the commands suggested for a queue's failed jobs do not affect other queues" {
	local queue
	for queue in mail other charge; do
		sagarun submit -q $queue
		exits_with 1 sagarun work --drain $queue -- false
	done
	examine
	problem sagarun/failed-jobs/mail advice | grep -o "sagarun submit [^']*" >commands
	problem sagarun/failed-jobs/other advice | grep -o "sagarun abort [^']*" >>commands
	sh -e commands </dev/null
	ids_are sagarun/failed-jobs/charge
}

@test "a saga shows a step that has been running for a long time" {
	[ -z "${SHOAL_SAN-}" ] || skip 'by design: sanitizers want to be loaded first'
	needs faketime
	sagarun run slow -- sagarun step upload -- \
	    sh -c ': >begun; until [ -e finish ]; do sleep 0.1; done' 3>&- &
	started $!
	wait_for 60 test -e begun
	examine
	part_has sagas '. == null'
	examine faketime -f +1h
	part_has sagas '[.rows[] | [.name, .state, .step]] == [["slow","running","upload"]]'
}

@test "a queue counts only the jobs that are due" {
	sagarun submit -i broken mail SECRET
	sagarun work --drain mail -- false || :
	sagarun submit mail SECRET
	sagarun submit --in 1h mail SECRET
	examine
	part_has queues '.rows[0] | .since and del(.since) ==
		{name: "mail", due: 1, running: 0, failed: 1, workers: 0, bad: true}'
	[[ $(paste_command sagarun/failed-jobs) == broken* ]]
	run ! grep SECRET overview
}

@test "the longest queue is shown, even if other queues are omitted" {
	for name in a{1..21} z z; do sagarun submit -q "$name"; done
	examine
	part_has queues '.omitted == 2 and (.rows[0] | .name == "z" and .due == 2)'
}

@test "consumers and projections show their lag and parked events" {
	echo '"SECRET"' | evlog append -q s -t T
	exits_with 65 evlog consume mail --group 1/1 -- sh -c 'cat >&2; exit 65'
	echo '{upsert: "t", key: {id: .subject}, set: {n: 1}}' >model.jq
	evlog project all -j model.jq --into file:model
	echo 2 | evlog append -q s -t T
	examine
	part_has consumers '.rows[0] | .bad and .parked == 1 and .projection == null'
	part_has consumers '.rows[-1] | .name == "all" and .projection and .lag == 1'
	[ "$(problem evlog/parked title)" = 'Consumer mail has parked events' ]
	[[ $(paste_command evlog/parked) == *SECRET* ]]
	run ! grep SECRET overview
}

@test "the overview lists lagging consumers first, even if their problems are only summarized" {
	seq 1002 | evlog append -q s -t T
	for name in a{1..10}; do evlog cursor set "$name" 1002; done
	for name in z{1..15}; do evlog cursor set "$name" 1; done
	examine
	part_has consumers '.omitted == 5 and (.rows | length == 20 and all(.[:15][]; .bad))'
}

@test "the overview truncates a long saga id in the table, but not in the suggested command" {
	local name
	printf -v name 'b%0124d' 0
	stuck_saga "$name"
	examine
	part_has sagas '.rows[0].id | length == 120 and endswith("...")'
	[[ $(paste_command sagarun/stuck) == *"sagarun retry $name"* ]]
}

@test "a breaker is shown unless it is closed" {
	breaker -N fine -- true
	breaker trip api
	examine
	part_has breakers '.rows | length == 1 and (.[0] | .state == "tripped" and .since and .bad)'
	[[ $(paste_command breaker/open) == *tripped* ]]
}

@test "the overview marks unreachable stores as bad, and hides the Redis password" {
	RAFTD_STORE=unix:$PWD/socket DLOCK_STORE=redis://:SECRET@127.0.0.1:$(free_port) examine
	part_has cluster '.state == "unreadable" and .bad'
	part_has locks '.state == "unlisted" and .bad'
	run ! grep SECRET overview
}

@test "problems without a remedy of their own get a capitalized title and advice" {
	RAFTD_STORE=unix:$PWD/socket CHORDD_STORE=unix:$PWD/socket \
	    DLOCK_STORE=redis://127.0.0.1:$(free_port) examine
	jq -e '.problems | length >= 3 and all(.title | test("^[A-Z]"))' overview
	run ! grep 'shows the details' overview
	[[ $(problem chordd/unavailable advice) == 'Check that the store exists'* ]]
}
