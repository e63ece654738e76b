# The recipes of shoal-cookbook(7) do what the page says.
bats_require_minimum_version 1.5.0

load ../lib/walkthrough

setup() {
	walkthrough_setup
	page=$BATS_TEST_DIRNAME/../../man/shoal-cookbook.7
}

teardown() { walkthrough_teardown; }

# The page as a reader sees it, without indentation.
page_text() { mandoc -T ascii -O width=1000 "$page" | col -bx | sed 's/^ *//'; }

@test "the recipes of the cookbook run in order, and its deployment survives failures" {
	walk_through "$page"

	export DLOCK_STORE=$PWD/ci-locks SAGARUN_STORE=$PWD/sagas
	CI_JOB_ID=103 run -0 sh deploy
	[ "$(readlink current)" = releases/103 ]

	# Without an id, the undo of the upload would remove all releases.
	rm healthy
	CI_JOB_ID='' run -2 sh deploy
	[ -d releases/103 ]
	CI_JOB_ID=100 run -1 sh deploy
	[ -d releases/100 ]
	# A cancelled job is rolled back by the next one, which fails too.
	sed 's/^sagarun step health.*/kill -9 $$/' deploy >cancelled
	CI_JOB_ID=104 run -137 sh cancelled
	[ "$(readlink current)" = releases/104 ]
	CI_JOB_ID=105 run -1 sh deploy
	[ "$(readlink current)" = releases/103 ]
	[ ! -e releases/104 ]
	touch healthy
	CI_JOB_ID=106 keeps_other_deployments sh deploy
}

@test "the cookbook's crontab prints nothing when there are no problems" {
	export EVLOG_STORE=$PWD/events
	evlog init
	page_text | sed -nE 's/^([0-9*\/]+ +){5}//p' >cron
	[ "$(wc -l <cron)" -eq 3 ]
	run -0 sh -e cron
	[ -z "$output" ]
	[ "$(evlog read load | jq -r .type)" = Sampled ]
}

@test "the cookbook has a recipe for every tool" {
	examples_of "$page" | grep '^[C+] ' >commands
	for tool in "$B"/bin/*; do
		grep -qE "[ (]${tool##*/} " commands || {
			echo "no recipe uses ${tool##*/}"
			return 1
		}
	done
}
