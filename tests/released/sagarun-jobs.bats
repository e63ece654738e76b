# A release never runs, changes or removes a job, and a worker leaves the sagas of a release alone.
# shellcheck disable=SC2030,SC2031 # bats runs each test in a subshell
bats_require_minimum_version 1.5.0

load ../lib/released
load ../lib/common

setup() { cd "$BATS_TEST_TMPDIR" || exit; }

# The saga `ship` waits for a signal, and then appends its id to the file `ran`.
use_new_store() {
	export SAGARUN_STORE=$PWD/sagas
	cat >ship.json <<-END
		{"saga":"ship","steps":[{"id":"approval","wait":{"signal":"go"}},
		    {"id":"send","run":"echo \$SAGA_ID >>$PWD/ran"}]}
	END
}

# write_old_sagas: the release writes the saga `ended`, and the saga `due`, which can continue.
write_old_sagas() {
	local id
	for id in ended due; do
		exits_with 4 with_old sagarun run ship.json -q -i "$id" -w 0
		with_old sagarun signal "$id" go
	done
	with_old sagarun resume ended
}

job_records() { evlog -s sagas read --all | grep -F '"saga-job-'; }

leaves_jobs_alone() {
	use_new_store
	write_old_sagas
	sagarun submit -q ship -i job-ended
	sagarun submit -q ship -i job-due
	sagarun work --drain ship.json
	sagarun signal job-ended go
	sagarun work --drain ship.json
	sagarun signal job-due go
	sagarun submit -q ship -i job-queued
	sagarun submit -q -i job-command -- touch command-ran
	job_records >before

	run -74 --separate-stderr with_old sagarun list --json
	[[ $output != *job-* ]]
	[[ $stderr == *"type 'SagaSubmitted'"* ]]
	run -74 with_old sagarun resume --due
	run ! with_old sagarun resume job-due
	run ! with_old sagarun run ship.json -i job-queued -w 0
	run -74 with_old sagarun gc --older 0s

	[ "$(grep job- ran)" = job-ended ]
	[ ! -e command-ran ]
	job_records | cmp - before
	sagarun work --drain ship.json
	sagarun signal job-queued go
	sagarun work --drain ship.json
	sagarun work --drain
	sagarun wait -w 0 job-{command,due,ended,queued}
	[ -e command-ran ]
}

@test "version 0.1.0 reports an error for jobs, and does not run, change or remove them" {
	with_release cc249fb leaves_jobs_alone
	with_release b2da2d5 leaves_jobs_alone
}

handles_other_sagas() {
	use_new_store
	exits_with 4 with_old sagarun run ship.json -q -i first -w 0
	sagarun submit -q ship -i before-the-others
	write_old_sagas
	run -74 --separate-stderr with_old sagarun list --json
	[ "$(jq -r .id <<<"$output" | sort | xargs)" = 'due ended first' ]
	[[ $stderr == *"no record of a saga: type 'SagaSubmitted'"* ]]
	run -74 with_old sagarun resume --due
	[ "$(xargs <ran)" = 'ended due' ]
	run -74 with_old sagarun gc --older 0s
	[ "$(sagarun list --json | jq -r .id | sort | xargs)" = 'before-the-others first' ]
}

# The first release is not tested, because it stops at the first job that it reads.
@test "an old release still lists, resumes and removes sagas in a store that also has jobs" {
	with_release b2da2d5 handles_other_sagas
}

works_in_old_store() {
	use_new_store
	write_old_sagas
	sagarun list --json >before
	sagarun submit -q ship -i job
	sagarun work --drain ship.json
	sagarun signal job go
	sagarun work --drain ship.json
	[ "$(xargs <ran)" = 'ended job' ]
	sagarun work --drain --keep 0s ship.json
	sagarun list --json | cmp - before
	# Without jobs, the release can use the store as before.
	with_old sagarun resume --due
	[ "$(xargs <ran)" = 'ended job due' ]
}

@test "a current worker runs jobs in an old release's store without changing existing sagas" {
	each_old works_in_old_store sagarun
}

leaves_renewed_job() {
	export SAGARUN_STORE=$PWD/sagas
	cat >o.json <<-'END'
		{"saga":"o","steps":[{"id":"pay","run":"echo $SAGA_KEY >>keys","undo":"true"},
		    {"id":"ship","run":"test -e ok"}]}
	END
	with_old sagarun submit -q o -i o1
	with_old sagarun work --drain o.json
	touch ok
	sagarun submit --failed
	sagarun submit -q m $'caf\xe9'
	with_old sagarun work --drain --trust-store o.json
	# These jobs make the old worker write a checkpoint, which must keep the two jobs that it
	# cannot run.
	seq 300 | with_old sagarun submit -q m --lines >/dev/null
	with_old sagarun work --drain m -- true
	[ "$(with_old sagarun list --state queued | wc -l)" = 2 ]
	sagarun work --drain o.json
	[ "$(xargs <keys)" = 'o1:pay o1:pay:2' ]
	with_old sagarun wait -w 0 o1
}

@test "a 0.2.0 worker leaves resubmitted jobs and jobs with non-UTF-8 arguments queued" {
	with_release 59a4223 leaves_renewed_job
}

continues_refused_job() {
	export SAGARUN_STORE=$PWD/sagas BREAKER_STORE=$PWD/breakers
	echo '{"saga":"s","steps":[{"id":"a","breaker":"api","retry":{"max":1},"run":"true"}]}' \
	    >s.json
	breaker trip api
	sagarun submit -q s -i x
	sagarun work --drain -w 0 s.json
	breaker reset api
	with_old sagarun work --drain s.json
	sagarun wait -w 0 x
}

@test "a 0.2.0 worker finishes a job that an open breaker delayed under a current worker" {
	with_release 59a4223 continues_refused_job
}
