# The how-to guides, docs/TOOL/README.md: their examples run as they stand.  Blocks fenced as
# crontab or host name other machines or the reader's programs, so they run with local substitutes.
bats_require_minimum_version 1.5.0

load ../lib/walkthrough
load ../lib/common
load ../lib/examples

setup() {
	docs=$BATS_TEST_DIRNAME/../../docs
	cd "$BATS_TEST_TMPDIR" || return
	mkdir bin tmp
	export PATH=$PWD/bin:$PATH TMPDIR=$PWD/tmp STATE_DIRECTORY=$PWD/state
	export DLOCK_STORE=$STATE_DIRECTORY
	# Local time is about noon, so that the day of dlock --once=1d cannot end during a test.
	TZ=UTC$(($(date -u +%-H) - 12))
	export TZ
}

teardown() {
	local pid
	stop_started
	for pid in $(guide_processes); do kill -9 "$pid" 2>/dev/null || :; done
}

# The processes that the examples of this test have started, recognized by their environment.
guide_processes() {
	grep -lsxzF "GUIDE_TEST=$BATS_TEST_TMPDIR" /proc/[0-9]*/environ | cut -d/ -f3
}

no_guide_processes() { [ -z "$(guide_processes)" ]; }

# run_guide TOOL: runs the examples of the tool's guide, and waits until their processes have
# exited.
run_guide() {
	# Other ports keep simultaneous runs of the tests apart.
	sed "s/:1864/:$((1200 + SRANDOM % 100))/g" "$docs/$1/README.md" >guide.md
	GUIDE_TEST=$BATS_TEST_TMPDIR run_examples "$PWD/guide.md" 3>&-
	wait_for 60 no_guide_processes
}

# block TOOL LANGUAGE: prints the code blocks of this language in the tool's guide.
block() {
	sed -n "/^\`\`\`$2\$/,/^\`\`\`\$/{/^\`/!p}" "$docs/$1/README.md" | grep .
}

# Runs each line of the crontab on standard input once, with the PATH of the test.
run_crontab() (
	local line
	while IFS= read -r line; do
		case $line in
		PATH=*) ;;
		[A-Z]*=*) export "${line?}" ;;
		*)
			read -r _ _ _ _ _ line <<<"$line"
			sh -c "$line" </dev/null || return
			;;
		esac
	done
)

# program NAME SCRIPT: creates a shell script in bin.
program() {
	printf '#!/bin/sh\n%s\n' "$2" >"bin/$1"
	chmod +x "bin/$1"
}

@test "the vigil guide runs, and its crontab reports a failed job" {
	run_guide vigil
	program backup.sh 'exit 3'
	block vigil crontab >table
	run -3 run_crontab <table
	run -0 run_crontab < <(grep -v backup table)
	[[ $output == *"backup on "*" failed: exit 3"* ]]
}

@test "the crontab of the alerts guide reports a queue length that stays above its maximum" {
	GUIDE_TEST=$BATS_TEST_TMPDIR run_examples "$docs/vigil/alerts.md" 3>&-
	wait_for 60 no_guide_processes
	tally set queue_length 150
	grep '^\* .*tally get' "$docs/vigil/alerts.md" >table
	for _ in 1 2 3 4; do run_crontab <table; done
	[ -z "$(vigil check --no-host)" ]
	run_crontab <table
	[[ $(vigil check --no-host) == 'queue on '*'the value 150 is above the maximum 100'* ]]
}

@test "the dlock guide runs, and its crontab runs the job once on two hosts" {
	run_guide dlock
	local address host
	address=127.0.0.1:$(free_port)
	local localize="s|10.0.0.1:8500|$address|; s|/etc/shoal|$PWD|"
	block dlock host | sed "$localize; s/^raftd /exec &/" >server
	sh -e server 2>server.log 3>&- &
	started $!
	wait_for 60 test -s key
	SHOAL_KEY_FILE=$PWD/key raftctl -s "http://$address" ls --timeout 1m
	program report.sh 'echo ran >>reports'
	block dlock crontab | sed "$localize" >table
	for host in web1 web2; do
		STATE_DIRECTORY=$PWD/$host run_crontab <table
	done
	[ "$(cat reports)" = ran ]
}

@test "the sagarun guide runs, and its crontab continues an approved saga" {
	run_guide sagarun
	run -4 sagarun run tmp/*/release.json -i release-8
	sagarun signal release-8 approved
	run -0 run_crontab < <(block sagarun crontab)
	[ "$output" = published ]
}

@test "the sagarun guide's deployment script rolls back a crashed or failed deployment" {
	run_guide sagarun
	cd tmp/*/ && export SAGARUN_STORE=$PWD/sagas
	run -3 run_crontab < <(block sagarun crontab)
	[ "$(readlink current)" = v2 ]
	grep -o 'sagarun run site --recover[^`]*' "$docs/sagarun/README.md" >recover
	rm v2/healthy
	run -1 sh recover
	[ "$(readlink current)" = v1 ]
	touch v2/healthy
	keeps_other_deployments sh recover
	[ "$(readlink current)" = v2 ]

	export SAGARUN_STORE=$PWD/new-store
	ln -sfn empty current
	run -1 sagarun run site -- ./deploy v3
	[ "$(readlink current)" = empty ]
}

@test "the guide to the guards runs" {
	run_guide guard
}

@test "the dcache guide runs, and its crontab works while both servers are down" {
	run_guide dcache
	program fetch-rates 'echo 1.1'
	block dcache crontab >table
	sed -i "s/10.0.0.1:11211/127.0.0.1:$(free_port)/" table
	sed -i "s/10.0.0.2:11211/127.0.0.1:$(free_port)/" table
	run -1 grep -F 10.0.0. table
	run_crontab <table
	[ "$(cat rates.json)" = 1.1 ]
}

@test "the guide to tally, span and jlog runs" {
	run_guide tally
}

@test "the evlog guide runs" {
	run_guide evlog
}

@test "the raftd guide runs" {
	run_guide raftd
}

@test "the chordd guide runs" {
	run_guide chordd
}
