# The recipes of shoal-cookbook(7) do what the page says.
bats_require_minimum_version 1.5.0

load ../lib/walkthrough

setup() {
	walkthrough_setup
	page=$BATS_TEST_DIRNAME/../../man/shoal-cookbook.7
	export EVLOG_STORE=$PWD/events
}

teardown() { walkthrough_teardown; }

# The page as a reader sees it, without indentation.
page_text() { mandoc -T ascii -O width=1000 "$page" | col -bx | sed 's/^ *//'; }

# deploy NUMBER: runs the page's command line with another release number.
deploy() {
	sh -c "$(page_text | sed -n 's/^\$ \(dlock .* sagarun run .*\) 101$/\1/p') '$1'"
}

@test "the recipes of the cookbook run in order, and its deployment survives failures" {
	walk_through "$page"

	export DLOCK_STORE=$PWD/ci-locks SAGARUN_STORE=$PWD/sagas
	touch healthy
	deploy 103
	[ "$(readlink current)" = releases/103 ]

	# Without a number, the undo of the upload would remove all releases.
	rm healthy
	run -1 deploy ''
	[ -d releases/103 ]
	run -1 deploy 100
	[ -d releases/100 ]
	# A crashed deployment is rolled back by the next deployment, which fails too.
	sed 's/^test -e healthy/kill -9 $PPID $$/' deploy >crash
	run -137 sagarun run site -- sh crash 104
	[ "$(readlink current)" = releases/104 ]
	run -1 deploy 105
	[ "$(readlink current)" = releases/103 ]
	[ ! -e releases/104 ]
	touch healthy
	keeps_other_deployments deploy 106
}

@test "the cookbook's crontab prints nothing when there are no problems" {
	evlog init
	page_text | sed -nE 's/^([0-9*\/]+ +){5}//p' >cron
	[ "$(wc -l <cron)" -eq 3 ]
	run -0 sh -e cron
	[ -z "$output" ]
	[ "$(evlog read load | jq -r .type)" = Sampled ]
}

@test "the cookbook's conditional append succeeds when it is run twice in a row" {
	evlog append orders -t Placed -d total=30
	examples_of "$page" | sed -n '/^C version=$(evlog/,/Billed/s/^. //p' >bill
	sh -e bill
	sh -e bill
	[ "$(evlog read orders -t Billed -o data | paste -sd ' ')" = '{"sum":30} {"sum":30}' ]
}

@test "the cookbook has a recipe for every tool except the simulator" {
	examples_of "$page" | grep '^[C+] ' >commands
	for tool in "$B"/bin/*; do
		[[ $tool != */chordsim ]] || continue
		grep -qE "[ (]${tool##*/} " commands || {
			echo "no recipe uses ${tool##*/}"
			return 1
		}
	done
}
