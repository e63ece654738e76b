#!/bin/bash
# Four "hosts" with the same line in their crontabs: the job runs once, also when the host that runs
# it dies, and a host that wakes up too late writes nothing. The hosts are four processes that have
# nothing in common but a lock server, all in a temporary directory.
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

# The job takes until there is a file "finish".
cat >report <<'END'
echo "$HOST begins" >>log
until [ -e finish ]; do sleep 0.02; done
echo "$HOST is done" >>log
END

# cron JOB: what each host does at noon.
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
# shellcheck disable=SC2016 # it is for eval
until_so '[ "$(dlock who report --json | wc -l)" -eq 4 ]'
show "dlock who report | cut -c1-72"
touch finish
show "wait; cat log"

say "The next job. This time the host that runs it loses its power: all of it is killed."
rm log finish
cron invoices 2>/dev/null
until_so 'grep begins log'
host=$(dlock who invoices --json | jq 'select(.token).pid')
disown -a # the shell would have a word about it, too
# None ends before its turn: whoever is stopped is still there to be killed.
# shellcheck disable=SC2046 # they are several
kill -STOP "$host" $(pgrep -P "$host")
show "kill -9 \$(pgrep -P $host) $host"
say "One of the other three takes over when the lock has ended, 2 seconds after its last renewal."
touch finish
show "until grep 'is done' log >/dev/null; do sleep 0.02; done; cat log"

say "Worse than a host that dies is one that hangs, and wakes up when its lock is another's." \
    "The ledger has a guard of its own, which knows the newest token."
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
say "Now the payment of the slow host wakes up, a moment before anything that could end it."
touch awake
show "kill -CONT $(<slow)"
until_so 'test -e slow.ended'
# shellcheck disable=SC2046 # they are several
kill -CONT "$host" $(pgrep -P "$host")
until_so "! kill -0 $host"
show "cat ledger"

shown 'Each job ran once, also when its host died, and the host that hung paid nothing twice.'
