#!/bin/bash
# Maintains a table of the installed packages from dpkg's log. The table matches the output of
# dpkg-query, even after a package is installed, upgraded and removed. dpkg works on a copy of its
# database in a temporary directory.
set -u

here=$(cd "$(dirname "$0")" && pwd)
# shellcheck source=/dev/null
. "$here/show.sh"
part 'A table of installed packages, updated from an event log'
export EVLOG_STORE=$PWD/packages.evlog

for program in dpkg-query dpkg-deb jq sqlite3; do
	command -v "$program" >/dev/null || {
		echo "This demo needs Debian's packages, jq and sqlite3; there is no $program here."
		exit 0
	}
done

# installed lists the packages in the copy of dpkg's database, and in_copy runs dpkg on that copy.
installed() {
	dpkg-query --admindir=dpkg -W \
	    -f '${db:Status-Status} ${Package}:${Architecture} ${Version}\n' |
	    sed -n 's/^installed //p' | LC_ALL=C sort
}
in_copy() {
	dpkg --admindir=dpkg --instdir="$PWD/root" --log="$PWD/dpkg.log" --force-not-root \
	    --force-bad-path "$@" >/dev/null
}
# make_package VERSION: builds a package that contains one file.
make_package() {
	mkdir -p "evlog-demo-$1/DEBIAN" "evlog-demo-$1/usr/share/evlog-demo"
	printf '%s\n' 'Package: evlog-demo' "Version: $1" 'Architecture: all' \
	    'Maintainer: nobody <nobody@example.org>' 'Description: a package for a demo' \
	    >"evlog-demo-$1/DEBIAN/control"
	echo "$1" >"evlog-demo-$1/usr/share/evlog-demo/version"
	dpkg-deb --build --root-owner-group "evlog-demo-$1" evlog-demo.deb >/dev/null
}
# append [PACKAGES]: appends events for the lines that dpkg has logged since the last call. It
# parses the whole log, because the ids of identical lines are numbered in order of occurrence.
append() {
	awk -f "$here/dpkg-events.awk" "${1-/dev/null}" dpkg.log |
	    tail -n +$((logged + 1)) >events
	logged=$((logged + $(grep -cv '"type":"Seeded"' events)))
	evlog append --batch --commit 5000 events | jq -cs '{events: map(.count) | add}'
}
logged=0

say "Copy dpkg's database and log, so that the demo can change packages in the copy."
cp -a /var/lib/dpkg dpkg 2>/dev/null # Only root can read the lock files.
rm -f dpkg/lock*
mkdir root
: >dpkg.log
while IFS= read -r file; do
	[ ! -r "$file" ] || zcat -f "$file" >>dpkg.log
done < <(compgen -G '/var/log/dpkg.log*' | sort -rV)
show "installed >packages; wc -l packages dpkg.log"
show "append packages"

say "A jq program maps each event to a change in this table."
cat >installed.jq <<'END'
(.subject | ltrimstr("package-")) as $name
| if .type == "Seeded" then
    {upsert: "packages", key: {name: $name},
        set: {status: "installed", version: .data.version}}
  elif .type == "StatusChanged" and .data.status == "not-installed" then
    {delete: "packages", key: {name: $name}}
  elif .type == "StatusChanged" then
    {upsert: "packages", key: {name: $name}, set: .data}
  else empty end
END
cat >installed.sql <<'END'
CREATE TABLE packages(name TEXT PRIMARY KEY, status TEXT, version TEXT);
END
show "cat installed.jq installed.sql"
show "evlog project --check -j installed.jq"

project="evlog project installed 'package-*' -j installed.jq --into sqlite:installed.db"
query="SELECT name || ' ' || version FROM packages WHERE status='installed' ORDER BY name"
say "Run the projection. Each batch writes its rows and the log position in one transaction."
show "time $project --schema installed.sql"
say "The table matches the output of dpkg-query."
show "sqlite3 installed.db \"$query\" >table; head -n 3 table"
show "installed | diff - table && echo equal"
show "evlog query installed dpkg:$(dpkg --print-architecture)"

say "Install a package, append dpkg's new log lines as events, and update the table."
make_package 1.0
show "in_copy -i evlog-demo.deb; tail -n 2 dpkg.log"
show "append"
show "$project --once"
show "evlog query installed evlog-demo:all"
show "sqlite3 installed.db \"$query\" >table; installed | diff - table && echo equal"

say "Now the projection runs continuously. With --min-seq, a query waits until the table" \
    "includes a given event, so it does not return stale data."
show "$project -f & service=\$!"
make_package 1.1
show "in_copy -i evlog-demo.deb; append; seq=\$(evlog head)"
show "evlog query installed evlog-demo:all --min-seq \$seq | jq -r .version"
show "kill \$service; wait \$service" 143

say "Remove the package."
show "in_copy -P evlog-demo; append; $project"
show "evlog query installed evlog-demo:all" 1
show "sqlite3 installed.db \"$query\" >table; installed | diff - table && echo equal"

say "A table is tied to the jq program that built it, so a changed program is refused." \
    "--rebuild builds a new table while readers continue to use the old table."
sed -i 's/set: \.data}/set: .data, add: {changes: 1}}/' installed.jq
sed -i 's/version TEXT/&, changes INTEGER/' installed.sql
show "$project" 78
show "$project --rebuild --schema installed.sql"
show "sqlite3 -separator ' ' installed.db \\
    'SELECT changes, name FROM packages ORDER BY changes DESC LIMIT 3'"

say "The same projection can write one JSON file for each package."
show "evlog project files 'package-*' -j installed.jq --into file:files --rebuild"
show "cat files/packages/dpkg:*.json"
show "cat files/packages/*.json | jq -r 'select(.status == \"installed\")
    | \"\\(.name) \\(.version)\"' | LC_ALL=C sort |
    diff - table && echo equal"
show "evlog cursor ls"

shown 'The table matched the output of dpkg-query after each change.'
