# shared_job: the job "payroll", which db1, web1 and web2 share through a real raftd.
#
# bats: load lib/server, and then lib/shared_job
# shellcheck disable=SC2154 # serve sets $at

shared_job_setup() {
	raftd --dev --listen 127.0.0.1:0 --port-file raftd.port 2>raftd.log 3>&- &
	servers+=($!)
	wait_for 60 test -s raftd.port
	vigil keygen hosts.key
	# Each host reaches the store by another URL.
	declare -gA lock_stores=([db1]=http://127.0.0.1:$(<raftd.port)
	    [web1]=http://localhost:$(<raftd.port) [web2]=http://127.0.0.1:$(<raftd.port)/)
	slots=0
}

serve_hosts() { VIGIL_STORE=$PWD/${server_dir-mon} serve --key-file hosts.key "$@"; }

# on HOST COMMAND...
on() { VIGIL_STORE=$PWD/$1 VIGIL_HOST=$1 DLOCK_STORE=${lock_stores[$1]-$PWD/locks} "${@:2}"; }

check_on() {
	local host
	for host; do on "$host" vigil check --no-host --server "$at" --key-file hosts.key; done
}

# slot WINNER COMMAND...: the winner runs the command, the other hosts skip it, and all report.
# Another length makes each call a new slot that does not end during the test.
slot() {
	local host once=--once=$((4000 + 100 * ++slots))d
	for host in "$1" db1 web1 web2; do
		on "$host" vigil run payroll 24h -- dlock $once payroll "${@:2}" 2>>skips || :
	done
	check_on db1 web1 web2
}
