# The previous release and the current programs share a job queue and scripts, in a directory and in
# PostgreSQL.
# shellcheck disable=SC2016,SC2030,SC2031 # Inner shells expand variables; each test is a process.

load ../sagarun/lib/wrapper
load ../lib/postgres
load ../lib/released

setup() {
	use_previous_release
	jobs_setup
}
teardown() {
	jobs_teardown
	postgres_stop
}

# hand_over WRITER RUNNER: one version leaves jobs and a crashed script for the other.
hand_over() {
	rm -f did
	V=staging "$1" sagarun submit -q t env --env V --tag gpu
	"$1" sagarun submit -q t $'caf\xe9'
	"$2" sagarun work --drain --trust-store t -- sh -c './note "$1${V-}"' sh
	did $'caf\xe9'
	"$2" sagarun work --drain --trust-store --tag gpu t -- sh -c './note "$1${V-}"' sh
	write_plain 'sagarun on-rollback ./note registered' \
	    "echo in | sagarun step a --stdin --undo 'grep . \$SAGA_OUT >>did' -- cat" \
	    "sagarun step b --undo 'grep -c . \$SAGA_OUT >>did' -- seq 200000" "$crash"
	exits_with 137 "$1" sagarun run site -- ./job >/dev/null
	"$2" sagarun run site --recover -- true
	did $'caf\xe9' envstaging 200000 in registered
}

hand_over_both_ways() {
	hand_over with_old env
	hand_over env with_old
}

@test "released and current sagarun finish each other's jobs and scripts" { hand_over_both_ways; }

@test "the release can signal a queued job of a current worker" {
	submit one t --in 1h
	start_worker t -- true
	wait_for 60 worker_is_ready
	with_old sagarun signal one go
}

@test "both versions use the release's schemas before and after shoal upgrade" {
	postgres_start
	export SAGARUN_STORE=$POSTGRES_URL EVLOG_STORE=$POSTGRES_URL
	echo '{upsert: "last", key: {id: .subject}, set: {value: .data}}' >last.jq
	echo 'create table last (id text primary key, value int);' >last.sql
	for _ in before after; do
		for version in with_old env; do
			echo 1 | $version evlog append -q item -t T
			$version evlog retain item --max-count 1
			$version evlog compact
			echo '-- changed' >>last.sql
			$version evlog project last item -j last.jq --schema last.sql --rebuild \
			    --into "$POSTGRES_URL"
		done
		hand_over_both_ways
		shoal upgrade "$POSTGRES_URL"
	done
}
