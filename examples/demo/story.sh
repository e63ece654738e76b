#!/bin/bash
# The short demo: a cluster and a ring that each lose a node, a job that still runs once, a
# deployment that rolls back, its event log, and an alert.  It prints every command that it runs, so
# the commands can be pasted into a shell in this order.  The input is shoal's own manual.
# shellcheck disable=SC2016 # The shell expands the commands when show runs them.
set -u
export COMPACT=1

top=$(cd "$(dirname "$0")/../.." && pwd)
bin=$(dirname "$(command -v raftd)")
# shellcheck source=/dev/null
. "$top/examples/demo/show.sh"
trap 'cat ./*.pid 2>/dev/null | xargs -r kill -9 2>/dev/null; rm -rf "$work"' EXIT

# The nodes listen on the ports ${ports}1 to ${ports}3, and the ring has a second address.
ports=$(choose_ports 1850)

echo "# Three hosts publish shoal's manual. To follow along, paste the commands into bash."
show "export PATH=$(printf %q "$bin"):\$PATH MANUAL=$(printf %q "$top/man")"
show 'cd "$(mktemp -d)" && export SAGARUN_STORE=$PWD/sagas EVLOG_STORE=$PWD/events'
rm -rf "$work"
work=$PWD

say '1. Start a Raft cluster for the locks, and a Chord ring for the releases.'
show "a=127.0.0.1:$ports b=127.0.0.2:$ports"
show 'for i in 1 2 3; do
    (raftd --name node$i --data node$i --listen $a$i --bootstrap-expect 3 --join ${a}1 &
     echo $! >node$i.pid) 2>node$i.log
    (chordd --data ring$i --listen $b$i --bootstrap-expect 3 --join ${b}1 &
     echo $! >ring$i.pid) 2>ring$i.log
done'
show 'export RAFTD_STORE=http://${a}1,${a}2,${a}3 CHORDD_STORE=http://${b}1,${b}2,${b}3'
show 'export DLOCK_STORE=$RAFTD_STORE'
show 'raftctl doctor -w 20s && chordctl check -w 1m --nodes 3 && raftctl status | grep ^leader'

say '2. Three hosts start the same nightly job, and the leader is killed while it runs.'
show 'cat >pack <<'\''END'\''
echo "packed on $VIGIL_HOST" >>runs; sleep 2; tar -cz -C "$MANUAL" . | chordctl put v1
END'
show 'for host in web1 web2 web3; do
    VIGIL_HOST=$host vigil -s $host run pack 24h -- dlock --once=1d pack sh pack &
done'
show 'until [ -s runs ]; do sleep 0.1; done'
show 'leader=$(raftctl status --json | jq -r .leader); kill -9 $(cat $leader.pid); rm $leader.pid'
show 'wait; raftctl status'
say 'The other two nodes elected a new leader, and the job ran exactly once:'
show 'cat runs'
[ "$(wc -l <runs)" -eq 1 ] || fail 'the job did not run exactly once'

say '3. A deployment is a saga. It gets its release although a node of the ring is killed.'
show 'cat >deploy <<'\''END'\''
set -eu
mkdir "$1"; sagarun on-rollback rm -rf "$1"    # Register after you create,
chordctl get "$1" | tar -xz -C "$1"; old=$(readlink current || echo none)
sagarun on-rollback ln -sfn "$old" current     # and before you change.
ln -sfn "$1" current; evlog append site -q -t Deployed -d release="$1"
sagarun on-rollback evlog append site -q -t RolledBack -d release="$1"
ls current/shoal.7 >/dev/null
END'
show 'export VIGIL_HOST=web1 VIGIL_STORE=$PWD/web1; kill -9 $(cat ring3.pid); rm ring3.pid'
show 'vigil run deploy -- sagarun run site -- sh deploy v1; readlink current'
say 'Release v2 lacks a page, so its check fails and the site is rolled back to v1.'
show 'tar -cz -C "$MANUAL" --exclude shoal.7 . | chordctl put v2'
show 'vigil run deploy -- sagarun run site -- sh deploy v2' 1
show 'readlink current; ls -d v?'
[[ current -ef v1 && ! -e v2 ]] || fail 'the deployment was not rolled back'

say '4. The event log has the history of the site.'
show 'evlog read site | jq -r '\''"\(.type) \(.data.release)"'\'

say '5. cron runs `vigil check` every minute and mails its output. It reports a problem once.'
show 'vigil check --no-host'
show 'vigil check --no-host'
show 'tar -cz -C "$MANUAL" . | chordctl put v2'
show 'vigil run deploy -- sagarun run site -- sh deploy v2 && vigil check --no-host'

say 'Stop the nodes.'
show 'kill $(cat *.pid)'
say 'Next: `make` builds all tools for docs/tutorial.md. `make demo-all` runs the longer demos.'
