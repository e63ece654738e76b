#!/bin/bash
# A deployment that finishes or undoes itself, whatever is killed: dlock around sagarun, its journal
# read by evlog, and a table made of it. Everything happens in a temporary directory.
set -u

sagas=$(cd "$(dirname "$0")/../sagas" && pwd)
# shellcheck source=/dev/null
. "$(dirname "$0")/show.sh"
part 'A deployment that finishes or undoes itself'
export SAGARUN_STORE=$PWD/sagas DLOCK_STORE=$PWD/locks
mkdir site

# release VERSION PROBE: an archive of a site that is probed so.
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

say "What a deployment does, and what would undo it if a step had trouble." \
    "'undone' are the steps that would be taken back, 'left' those that change nothing."
show "sagarun graph $sagas/deploy.json"
show "sagarun test $sagas/deploy.json | grep fails"

say "The first release is good. Nobody else deploys meanwhile: there is a lock around it."
show "declare -f deploy"
show "deploy 1 v1; readlink site/current"

say "The second one does not answer: the link and the files are taken back."
show "deploy 2 v2" 1
show "readlink site/current; ls site/releases"

say "The third one answers when it is warm. Before that sagarun is killed: the step that runs" \
    "goes on, and whoever comes next waits for it and goes on with the rest."
deploy 3 v3 2>/dev/null &
until sagarun status deploy-3 2>/dev/null | grep -q 'probe .*running'; do sleep 0.02; done
runner=$(pgrep -x sagarun -P "$(pgrep -x dlock -P $!)")
show "kill -9 $runner; wait $!" 137
show "sagarun status deploy-3 | cut -c1-48"
show "touch warm; sagarun resume deploy-3; readlink site/current"

say "Each attempt has an id of its own, since an id never runs twice. So v1 can be deployed again."
show "deploy 4 v1; readlink site/current"

say "Each journal is a stream of an event log."
show "evlog -s sagas read saga-deploy-2 -r -n 6 |
    jq -r '[.time, .type, .data.step] | @tsv'"

say "So a table of all attempts is a projection away."
cat >steps.jq <<'END'
select(.type == "StepEnded") | {upsert: "attempts", key: {saga: .subject, id},
    set: {step: .data.step, phase: .data.phase, result: .data.result}}
END
echo 'CREATE TABLE attempts(saga TEXT, id TEXT, step TEXT, phase TEXT, result TEXT,
    PRIMARY KEY (saga, id));' >steps.sql
show "evlog -s sagas project steps 'saga-*' -j steps.jq --schema steps.sql --into sqlite:steps.db"
show "sqlite3 steps.db 'SELECT phase, result, count(*) FROM attempts GROUP BY 1, 2'"

shown 'The bad release was taken back, and the one whose runner was killed was finished.'
