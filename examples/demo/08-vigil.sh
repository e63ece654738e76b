#!/bin/bash
# One word in a crontab, and somebody hears when a job did not run: on one machine, then on several,
# of which one goes away.
set -u

# shellcheck source=/dev/null
. "$(dirname "$0")/show.sh"
part 'Cron jobs that somebody hears of'
server=
trap '[ -z "$server" ] || kill "$server"; rm -rf "$PWD"' EXIT

# A host of this demonstration is a directory and a name.
on() { VIGIL_STORE=$PWD/$1 VIGIL_HOST=$1 "${@:2}"; }

say "Three nightly jobs, as cron would start them.  Status and output stay as they were:"
show "on web3 vigil run backup 24h -- echo '4211 files saved'"
show "on web3 vigil run certs '0 3 * * *' -- sh -c 'echo certs: no answer from the CA; exit 1'" 1
show "on web3 vigil run report -- true"

say "'* * * * * vigil check' in the crontab: cron mails what it prints.  It prints that once:"
show "on web3 vigil check --no-host"
show "on web3 vigil check --no-host"
show "on web3 vigil run certs '0 3 * * *' -- true && on web3 vigil check --no-host"
show "on web3 vigil"

say "With several machines, one of them listens, and the others report to it each minute:"
vigil keygen hosts.key || exit
address=127.0.0.1:$(choose_ports $((1400 + RANDOM % 100)))1
# shellcheck disable=SC2016 # the server's shell expands it
VIGIL_STORE=$PWD/mon vigil serve --listen "$address" --key-file hosts.key \
    --silence 4 --gather 1 --notify 'echo "To: me   Subject: $ALERT" >>mail' 2>log &
server=$!
url=http://$address
backoff --for 1m -- curl -fs -o /dev/null "$url/readyz" 2>/dev/null || exit
report() { on "$1" vigil check --no-host --server "$url" --key-file hosts.key; }

on db1 vigil run backup 24h -- true
on db2 vigil run backup 1 --grace 1 -- true
show "report web3; report db1; report db2"
show "curl -fsS $url/v1/jobs | jq -r '.list[] | \"\\(.host) \\(.job) \\(.state)\"'"

say "Then db2 is unplugged.  (Hosts may be silent for 5 minutes; here it is 4 seconds.)"
until grep -q 'db2.* gone' mail 2>/dev/null; do
	report web3
	report db1
	sleep 0.5
done
show "cat mail"

shown 'A failed job or a silent host causes one alert, and another when it is resolved.'
