#!/bin/bash
# A deployment either completes or rolls back, even if its runner is killed. sagarun runs under
# dlock, and evlog reads its journal and projects it into a table. The demo runs in a temporary
# directory.
set -u

sagas=$(cd "$(dirname "$0")/../sagas" && pwd)
# shellcheck source=/dev/null
. "$(dirname "$0")/show.sh"
part 'A deployment that completes or rolls back'
export SAGARUN_STORE=$PWD/sagas DLOCK_STORE=$PWD/locks
mkdir site

# release VERSION PROBE: creates a release archive whose health check is the command PROBE.
release() {
	mkdir "$1"
	printf '#!/bin/sh\n%s\n' "$2" >"$1/probe"
	chmod +x "$1/probe"
	tar -cf "$1.tar" -C "$1" probe
}
release v1 'exit 0'
release v2 'exit 1'
release v3 "until [ -e '$PWD/warm' ]; do sleep 0.02; done"
deploy() { # ATTEMPT VERSION
	dlock deploy sagarun run "$sagas/deploy.json" -i "deploy-$1" \
	    -p site="$PWD/site" -p archive="$PWD/$2.tar"
}

cat >unpack <<'END'
set -eu
mkdir "site/$1"
sagarun on-rollback rm -rf "site/$1"
tar -xf "$1.tar" -C "site/$1"
"site/$1/probe"
END
say "A saga is a script that registers its undos: after it creates, and before it changes."
show "cat unpack; sagarun -s trial run unpack -- sh unpack v2" 1
[ ! -e site/v2 ] || fail 'the unhealthy release was not removed'

say "A saga can also be a JSON file. Show its steps, and what happens if each of them fails." \
    "'undone' lists the steps that are rolled back; 'left' lists those that have no undo."
show "sagarun graph $sagas/deploy.json"
show "sagarun test $sagas/deploy.json | grep fails"

say "The first release is healthy. A lock prevents concurrent deployments."
show "declare -f deploy"
show "deploy 1 v1; readlink site/current"

say "The second release fails its health check, so the link and the files are rolled back."
show "deploy 2 v2" 1
show "readlink site/current; ls site/releases"

say "sagarun is killed while the third release's health check waits for a warm-up." \
    "That step keeps running. 'sagarun resume' waits for it and then runs the remaining steps."
deploy 3 v3 2>/dev/null &
until sagarun status deploy-3 2>/dev/null | grep -q 'probe .*running'; do sleep 0.02; done
runner=$(pgrep -x sagarun -P "$(pgrep -x dlock -P $!)")
show "kill -9 $runner; wait $!" 137
show "sagarun status deploy-3 | cut -c1-48"
show "touch warm; sagarun resume deploy-3; readlink site/current"

say "An id never runs twice, so deploying v1 again needs a new attempt id."
show "deploy 4 v1; readlink site/current"

say "Each journal is a stream of an event log."
show "evlog -s sagas read saga-deploy-2 -r -n 6 |
    jq -r '[.time, .type, .data.step] | @tsv'"

say "A projection turns these streams into a table of all step attempts."
cat >steps.jq <<'END'
select(.type == "StepEnded") | {upsert: "attempts", key: {saga: .subject, id},
    set: {step: .data.step, phase: .data.phase, result: .data.result}}
END
echo 'CREATE TABLE attempts(saga TEXT, id TEXT, step TEXT, phase TEXT, result TEXT,
    PRIMARY KEY (saga, id));' >steps.sql
show "evlog -s sagas project steps 'saga-*' -j steps.jq --schema steps.sql --into sqlite:steps.db"
show "sqlite3 steps.db 'SELECT phase, result, count(*) FROM attempts GROUP BY 1, 2'"

shown 'The bad release was rolled back, and the interrupted deployment was completed.'
