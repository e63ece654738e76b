#!/bin/bash
# Four hosts have the same crontab line. The job completes once, even if the host that runs it dies,
# and a host that resumes after losing its lock cannot write. The hosts are four processes in a
# temporary directory that coordinate only through a lock server.
set -u

# shellcheck source=/dev/null
. "$(dirname "$0")/show.sh"
part 'Four hosts with the same crontab'
export SHOAL_LOG_FORMAT=human NO_COLOR=1
raftd --dev --listen unix:raftd.sock --session-ttl-min 1s 2>raftd.log &
server=$!
disown
trap 'kill "$server" $(jobs -p) 2>/dev/null; wait; rm -rf "$PWD"' EXIT
export DLOCK_STORE=unix:$PWD/raftd.sock
raftctl -s "$DLOCK_STORE" doctor -w 1m || exit

# The job runs until the file "finish" exists.
cat >report <<'END'
echo "$HOST begins" >>log
until [ -e finish ]; do sleep 0.02; done
echo "$HOST is done" >>log
END

# cron JOB: starts the job on all four hosts, as cron would at noon.
cron() {
	local n
	for n in 1 2 3 4; do
		HOST=host$n dlock --ttl 2s --once=1d "$1" sh report &
	done
}
# It is noon in this zone, so the day of --once=1d cannot end during the demo.
TZ=NOON$(($(date -u +%-H) - 12))
export TZ
until_so() { until eval "$1" >/dev/null 2>&1; do sleep 0.02; done; }

say "The crontab of each of the four hosts:" \
    "    0 12 * * *  dlock --ttl 2s --once=1d report sh report" \
    "It is noon."
cron report
# shellcheck disable=SC2016 # eval expands it
until_so '[ "$(dlock who report --json | wc -l)" -eq 4 ]'
show "dlock who report | cut -c1-72"
touch finish
show "wait; cat log"

say "During the next job, the host that runs it loses power: all its processes are killed."
rm log finish
cron invoices 2>/dev/null
until_so 'grep begins log'
host=$(dlock who invoices --json | jq 'select(.token).pid')
disown -a # Otherwise the shell would report the killed job.
# Stop the processes first, so that they cannot exit in reaction to each other's death.
# shellcheck disable=SC2046 # pgrep may print several ids
kill -STOP "$host" $(pgrep -P "$host")
show "kill -9 \$(pgrep -P $host) $host"
say "Another host takes over when the lock expires, 2 seconds after its last renewal."
touch finish
show "until grep 'is done' log >/dev/null; do sleep 0.02; done; cat log"

say "A host can also hang, and resume after another host has taken its lock." \
    "dlock fence protects the ledger: it rejects tokens older than the newest it has seen."
cat >pay <<'END'
echo "$HOST has token $DLOCK_TOKEN"
[ "$HOST" = fast ] || { echo $$ >slow; until [ -e awake ]; do sleep 0.02; done; }
dlock fence ledger.fence sh -c 'echo "paid by $HOST" >>ledger'
echo "$HOST: exit $?"
touch "$HOST.ended"
END
HOST=slow dlock --ttl 2s pay sh pay 2>&1 &
until [ -s slow ]; do sleep 0.02; done
host=$(dlock who pay --json | jq .pid)
show "kill -STOP $host \$(pgrep -P $host)"
show "HOST=fast dlock --ttl 2s pay sh pay"
say "The slow host's payment script resumes before its dlock process can stop it."
touch awake
show "kill -CONT $(<slow)"
until_so 'test -e slow.ended'
# shellcheck disable=SC2046 # pgrep may print several ids
kill -CONT "$host" $(pgrep -P "$host")
until_so "! kill -0 $host"
show "cat ledger"

shown 'Each job completed once, even when its host died. The hung host could not pay again.'
