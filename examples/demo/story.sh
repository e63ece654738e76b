#!/bin/bash
# The short demo: three nodes, a leader that is killed, a job that still runs once, a deployment
# that rolls back, and an alert.  It prints every command that it runs, so the commands can be
# pasted into a shell in this order.  The input is shoal's own manual.
# shellcheck disable=SC2016 # The shell expands the commands when show runs them.
set -u
export COMPACT=1

top=$(cd "$(dirname "$0")/../.." && pwd)
bin=$(dirname "$(command -v raftd)")
# shellcheck source=/dev/null
. "$top/examples/demo/show.sh"
trap 'cat ./*.pid 2>/dev/null | xargs -r kill -9 2>/dev/null; rm -rf "$work"' EXIT

# The nodes listen on the ports ${ports}1 to ${ports}3.
ports=$(choose_ports 1850)

echo "# Three hosts publish shoal's manual. To follow along, paste the commands into bash."
show "export PATH=$(printf %q "$bin"):\$PATH MANUAL=$(printf %q "$top/man")"
show 'cd "$(mktemp -d)" && export SAGARUN_STORE=$PWD/sagas'
rm -rf "$work"
work=$PWD

say '1. Start a Raft cluster of three nodes. It holds the locks of all hosts.'
show "for i in 1 2 3; do
    (raftd --name node\$i --data node\$i --listen 127.0.0.1:$ports\$i --bootstrap-expect 3 \\
        --join 127.0.0.1:${ports}1 2>node\$i.log & echo \$! >node\$i.pid)
done"
show "export RAFTD_STORE=http://127.0.0.1:${ports}1,127.0.0.1:${ports}2,127.0.0.1:${ports}3"
show 'export DLOCK_STORE=$RAFTD_STORE'
show 'raftctl doctor -w 20s && raftctl status'

say '2. Three hosts start the same nightly job, and the leader is killed while it runs.'
show 'cat >pack <<'\''END'\''
echo "packed on $VIGIL_HOST" >>runs; sleep 2; tar -czf v1.tgz -C "$MANUAL" .
END'
show 'for host in web1 web2 web3; do
    VIGIL_HOST=$host vigil -s $host run pack 24h -- dlock --once=1d pack sh pack &
done'
show 'until [ -s runs ]; do sleep 0.1; done'
show 'leader=$(raftctl status --json | jq -r .leader)'
show 'kill -9 $(cat $leader.pid); rm $leader.pid'
show 'wait; raftctl status'
say 'The other two nodes elected a new leader, and the job ran exactly once:'
show 'cat runs; du -h v1.tgz'
[ "$(wc -l <runs)" -eq 1 ] || fail 'the job did not run exactly once'

say '3. A deployment is a saga: if a step fails, the steps before it are undone.'
show 'cat >deploy <<'\''END'\''
old=$(sagarun step look -- sh -c "readlink current || echo none")
sagarun step unpack --undo "rm -rf $1" -- tar -xzf "$1.tgz" --one-top-level
sagarun step switch --undo "ln -sfn $old current" -- ln -sfn "$1" current
sagarun step check -- test -e current/shoal.7
END'
show 'export VIGIL_HOST=web1 VIGIL_STORE=$PWD/web1'
show 'vigil run deploy -- sagarun run site -- sh -e deploy v1; readlink current'
say 'Release v2 lacks a page, so its check fails and the site is rolled back to v1.'
show 'tar -czf v2.tgz -C "$MANUAL" --exclude shoal.7 .'
show 'vigil run deploy -- sagarun run site -- sh -e deploy v2' 1
show 'readlink current; ls -d v?'
[[ current -ef v1 && ! -e v2 ]] || fail 'the deployment was not rolled back'

say '4. cron runs `vigil check` every minute and mails its output. It reports a problem once.'
show 'vigil check --no-host'
show 'vigil check --no-host'
show 'vigil run deploy -- sagarun run site -- sh -e deploy v1; vigil check --no-host'

say 'Stop the cluster.'
show 'kill $(cat *.pid)'
say 'Next: `make` builds all tools for docs/tutorial.md. `make demo-all` runs the longer demos.'
