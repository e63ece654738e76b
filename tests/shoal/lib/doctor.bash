# Helpers for the suites of shoal doctor: load lib/doctor
bats_require_minimum_version 1.5.0

doctor_setup() {
	export STATE_DIRECTORY=$PWD/state HOME=$PWD VIGIL_HOST=db1
	export EVLOG_STORE=$PWD/events SAGARUN_STORE=$PWD/sagas VIGIL_STORE=$PWD/jobs
	export DLOCK_STORE=$PWD/locks BREAKER_STORE=$PWD/breakers
}

# ids: prints the ids of the problems that shoal doctor finds, sorted, on one line.
ids() { shoal doctor --json | jq -r .id | LC_ALL=C sort | paste -sd ' '; }
ids_are() {
	local found
	found=$(ids)
	[ "$found" = "$*" ] || {
		echo "ids: $found"
		return 1
	}
}

# stuck_saga ID: creates a stuck saga, whose only step may run once and has timed out.
stuck_saga() {
	echo '{"saga":"s","steps":[{"id":"a","run":["sleep","60"],"once":true,"timeout":"20ms"}]}' \
	    >stuck.json
	exits_with 3 sagarun run stuck.json -q -i "$1" 2>/dev/null
}
resolve_saga() {
	sagarun "done" "$1" a --why 'it was done' >/dev/null
	sagarun resume "$1"
}

# cron_line: runs the command of the shipped line for doctor, as cron does.
cron_line() {
	local line
	line=$(grep 'shoal doctor' "${BASH_SOURCE[0]%/*}/../../../share/cron/shoal")
	sh -c "${line#* root }" || [ $? -eq 1 ]
}

# alerts: runs cron_line, and prints the alerts that the operator would get, sorted.
alerts() {
	cron_line
	vigil check --no-host |
	    sed -E 's/resolved at [-0-9]+ [0-9]+:[0-9]+/resolved/' | LC_ALL=C sort
}

# sent [FILTER]: runs cron_line, and prints each problem that it passed to vigil through a jq filter
# (default .id).
sent() {
	cron_line
	vigil log -n 1 --json shoal-doctor |
	    jq -r ".problems[]? | select(.text) | ${1-.id}" | paste -sd ' '
}

# Starts a raftd cluster.  The suite must have loaded raftd/lib/raftd.
use_cluster() {
	start_cluster 3
	export RAFTD_STORE=http://${address[a]},${address[b]},${address[c]}
	cluster_settles
}

# cluster_settles [ID...]: waits until doctor finds these ids through each node that runs.
# shellcheck disable=SC2120 # the suites pass ids
cluster_settles() {
	local name
	for name in a b c; do
		gone "${pid_of[$name]}" ||
		    RAFTD_STORE=http://${address[$name]} wait_for 60 ids_are "$@"
	done
}
restart_node() { start_node "$1" --listen "${address[$1]}"; }
