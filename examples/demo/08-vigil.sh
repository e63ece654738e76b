#!/bin/bash
# vigil wraps cron jobs and sends an alert when a job fails or does not run. The demo starts with
# one machine, and then monitors several machines, one of which goes offline.
set -u

# shellcheck source=/dev/null
. "$(dirname "$0")/show.sh"
part 'Alerts for cron jobs'
server=
trap '[ -z "$server" ] || kill "$server"; rm -rf "$PWD"' EXIT

# Each simulated host has its own store directory and host name.
on() { VIGIL_STORE=$PWD/$1 VIGIL_HOST=$1 "${@:2}"; }

say "Run three nightly jobs as cron would. vigil passes on their output and exit status:"
show "on web3 vigil run backup 24h -- echo '4211 files saved'"
show "on web3 vigil run certs '0 3 * * *' -- sh -c 'echo certs: no reply from the CA; exit 1'" 1
show "on web3 vigil run report -- true"

say "cron runs 'vigil check' every minute and mails its output. Each problem is reported once:"
show "on web3 vigil check --no-host"
show "on web3 vigil check --no-host"
show "on web3 vigil run certs '0 3 * * *' -- true && on web3 vigil check --no-host"
show "on web3 vigil"

say "With several machines, one runs a server and the others report to it every minute:"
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

say "db2 goes offline. A host may normally be silent for 5 minutes; here the limit is 4" \
    "seconds."
until grep -q 'db2.* gone' mail 2>/dev/null; do
	report web3
	report db1
	sleep 0.5
done
show "cat mail"

shown 'A failed job or a silent host causes one alert, and another when it is resolved.'
