# Version 0.5.0 and the current programs share a store until its format is raised, in a
# directory and in PostgreSQL.
# shellcheck disable=SC2016,SC2030,SC2031 # Inner shells expand variables; each test is a process.

load ../sagarun/lib/wrapper
load ../lib/postgres
load ../lib/released

setup() {
	use_version_0_5
	jobs_setup
}
teardown() {
	jobs_teardown
	postgres_stop
}

# hand_over_jobs WRITER RUNNER: one version leaves named jobs for the other.
hand_over_jobs() {
	rm -f did
	V=staging "$1" sagarun submit -q t env --env V --tag gpu
	"$1" sagarun submit -q t $'caf\xe9'
	"$2" sagarun work --drain --trust-store t -- sh -c './note "$1${V-}"' sh
	did $'caf\xe9'
	"$2" sagarun work --drain --trust-store --tag gpu t -- sh -c './note "$1${V-}"' sh
	did $'caf\xe9' envstaging
}

finish_released_script() {
	rm -f did
	write_plain 'sagarun on-rollback ./note registered' \
	    "echo in | sagarun step a --stdin --undo 'grep . \$SAGA_OUT >>did' -- cat" \
	    "sagarun step b --undo 'grep -c . \$SAGA_OUT >>did' -- seq 200000" "$crash"
	exits_with 137 with_old sagarun run site -i crashed -- ./job >/dev/null
	SAGARUN_FRESH='*' sagarun undo crashed --why crash
	did 200000 in registered
}

# The release can still use the store after each of these calls.
share_old_format() {
	hand_over_jobs with_old env
	finish_released_script
	hand_over_jobs env with_old
}

# release_refuses TEXT: the release neither reads the store nor runs its queued job.
release_refuses() {
	rm -f did
	submit left t a
	fails_with 78 "$1" with_old sagarun work --drain --trust-store t -- ./note
	fails_with 78 "$1" with_old sagarun run site -- ./note a
	fails_with 78 "$1" with_old sagarun list
	fails_with 78 "$1" with_old evlog -s "$SAGARUN_STORE" export
	[ ! -e did ]
}

@test "both versions share a directory until a current saga begins" {
	share_old_format
	sagarun run site -- true
	release_refuses 'another version of evlog'
}

@test "the release refuses a restored and an imported copy of a raised store" {
	sagarun run site -- true
	evlog backup copy
	with_old evlog -s restored restore copy
	SAGARUN_STORE=restored release_refuses 'another version of evlog'
	evlog export --move | evlog -s moved import -q --move
	SAGARUN_STORE=moved release_refuses 'another version of evlog'
}

@test "the release can signal a queued job of a current worker" {
	submit one t --in 1h
	start_worker t -- true
	wait_for 60 worker_is_ready
	with_old sagarun signal one go
}

@test "both versions share the release's schemas until shoal upgrade" {
	postgres_start
	export SAGARUN_STORE="$POSTGRES_URL?store=sagas" EVLOG_STORE=$POSTGRES_URL
	echo 'def partial: true;
	    {upsert: "last", key: {id: .subject}, set: {value: .data}}' >last.jq
	echo 'create table last (id text primary key, value int);' >last.sql
	for version in with_old env with_old; do
		echo 1 | $version evlog append -q item -t T
		$version evlog retain item --max-count 1
		$version evlog compact
		echo '-- changed' >>last.sql
		$version evlog project last item -j last.jq --schema last.sql --rebuild \
		    --into "$POSTGRES_URL"
	done
	with_old dlock --store "$POSTGRES_URL" job true
	share_old_format
	fails_with 78 "run 'shoal upgrade'" sagarun run site -- true
	with_old sagarun list
	shoal upgrade "$POSTGRES_URL"
	sagarun run site -- true
	release_refuses 'has format 2, which needs a newer version of shoal'
	with_old dlock --store "$POSTGRES_URL" job true
}

@test "the release refuses a log that the current version has created in PostgreSQL" {
	postgres_start
	export SAGARUN_STORE="$POSTGRES_URL?store=sagas"
	release_refuses 'has format 2, which needs a newer version of shoal'
}
