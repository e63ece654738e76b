#!/bin/bash
# Stores the history of this machine's packages in an event log. Shows importing, reading, a write
# conflict, following the log, and its plain-text format. The demo runs in a temporary directory.
set -u

here=$(cd "$(dirname "$0")" && pwd)
# shellcheck source=/dev/null
. "$here/show.sh"
part "An event log: the history of this machine's packages"
export EVLOG_STORE=$PWD/packages.evlog

if ! command -v dpkg-query >/dev/null; then
	echo "This demo shows the history of Debian packages; there is no dpkg here."
	exit 0
fi

say "The input is the list of installed packages and dpkg's logs, oldest first."
logs=()
while IFS= read -r file; do
	[ ! -r "$file" ] || logs+=("$file")
done < <(compgen -G '/var/log/dpkg.log*' | sort -rV)
show "dpkg-query -W -f '\${Package}:\${Architecture} \${Version}\\n' >packages"
if [ ${#logs[@]} -gt 0 ]; then
	show "zcat -f ${logs[*]} >dpkg.log"
else
	say "There is no dpkg.log here; the demo uses only the package list."
	show ": >dpkg.log"
fi
show "wc -l packages dpkg.log"

say "Each line becomes an event whose id is derived from the line." \
    "Each package has its own stream, which gets a Seeded event if dpkg.log never mentions it."
cp "$here/dpkg-events.awk" .
show "awk -f dpkg-events.awk packages dpkg.log >events.jsonl"
show "sed -n '1p;\$p' events.jsonl"

say "Import in atomic batches of 5000 lines. A receipt is printed when its batch is on disk."
show "time evlog append --batch --commit 5000 events.jsonl >receipts"
totals="jq -cs '{events: map(.count) | add, known: map(.known // 0) | add}'"
show "$totals receipts"

say "A second import adds nothing, because the event ids are already in the log."
show "evlog append --batch --commit 5000 events.jsonl | $totals"

say "List the event types and the five longest streams."
show "evlog types"
show "evlog streams -l | sort -t '	' -k 2,2nr | head -n 5"

package=$(evlog streams -l | sort -t '	' -k 2,2nr | head -n 1 | cut -f 1)
say "Show the history of one package, and its last event in full."
show "evlog read $package -o tsv | cut -f 3,4,6 | tail -n 12"
show "evlog tail $package -n 1 | jq ."

say "Query all streams with jq to find the most recent installations and upgrades."
show "evlog read --all -t Upgraded -t Installed |
    jq -r '[.time[:10], .type, .subject, .data.to] | @tsv' | tail -n 5"

say "Two writers expect the same version. The second fails, because the stream has changed."
show "v=\$(evlog version $package); echo \"\$v\""
show "evlog append $package -t Held -d by=ann -x \"\$v\""
show "evlog append $package -t Held -d by=bob -x \"\$v\"" 10

say "tail -f prints each event as it is appended. Here it stops after three events."
show "after=\$(evlog head); echo \"\$after\""
show "evlog tail 'package-*' -f --after \$after --take 3 --timeout 20s -o tsv >followed & tail=\$!"
show "for note in one two three; do
    evlog append -q package-demo -t Noted -d note=\$note
done"
show "wait \$tail; cut -f 2-4,6 followed"

say "The log is plain text, so tail, cut and grep can read it without evlog."
show "ls $(basename "$EVLOG_STORE") $(basename "$EVLOG_STORE")/log"
show "tail -n 1 packages.evlog/log/*.evl"
show "cut -c104- packages.evlog/log/*.evl | grep '^package-demo ' | cut -d' ' -f2,5-"
show "grep -c ' package-[^ ]* Installed ' packages.evlog/log/*.evl" "$(
	evlog types | grep -q '	Installed$'
	echo $?
)"

say "Show the store's statistics and check it. verify prints nothing if the store is intact."
show "evlog stat"
show "evlog verify --deep"

shown 'Events survive crashes, are not duplicated by a second import, and can be read with grep.'
