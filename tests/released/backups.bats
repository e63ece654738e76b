# Backups of released and current programs in the same directory.
# shellcheck disable=SC2317 # each_old calls the functions

load ../shoal/lib/backup
load ../lib/released

setup() { cd "$BATS_TEST_TMPDIR" || return; }

use_own_stores() {
	export STATE_DIRECTORY=$PWD/state EVLOG_STORE=$PWD/events SAGARUN_STORE=$PWD/sagas
	export VIGIL_STORE=$PWD/jobs
}

@test "the current shoal restores a backup made by a released version" {
	check() {
		local trust=()
		use_own_stores
		seq 3 | with_old evlog append -q s -t T
		echo '{"saga":"s","steps":[{"id":"ok","wait":{"signal":"go"}},
		    {"id":"ship","run":["touch","shipped"]}]}' >s.json
		run -4 with_old sagarun run s.json -q -i s1 -w 0
		with_old vigil run job -- true
		with_old vigil check --no-host
		with_old shoal backup b
		evlog export >before
		rm -r events sagas jobs
		shoal restore b
		evlog export | cmp - before
		[ "$(vigil ls --json | jq -r .job)" = job ]
		if is_version_0_1; then
			run -77 sagarun resume s1
			[[ $output == *--trust-store* ]]
			trust=(--trust-store)
		fi
		sagarun signal "${trust[@]}" s1 go
		sagarun resume "${trust[@]}" s1
		[ -e shipped ]
	}
	each_old check shoal
}

@test "released and current shoal share a backup directory, and restore each other's backups" {
	check() {
		use_own_stores
		needs_faketime
		echo 1 | evlog append -q s -t T
		with_old faketime -f -1d shoal backup b
		back_up --keep 2 b
		rm -r events
		with_old shoal restore b
		echo 2 | evlog append -q s -t T
		wait_for 10 next_second "$made"
		made=$(with_old shoal backup b)
		rm -r events
		shoal restore b
		[ "$(evlog read s -o data | xargs)" = "1 2" ]
		with_old faketime -f +400d shoal backup b
		echo 3 | evlog append -q s -t T
		back_up --keep 1 b
		[ "$(find b -maxdepth 2 -name '2*Z')" = "$made" ]
	}
	each_old check shoal
}
