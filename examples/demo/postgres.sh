#!/bin/bash
# Three workers share a queue in a temporary PostgreSQL server.  One of them is killed together with
# its job, as if its host had lost power, and another worker runs that job again.
# shellcheck disable=SC2016 # The commands in single quotes are run by show and await.
set -u

# shellcheck source=/dev/null
. "$(dirname "$0")/show.sh"
part 'Three workers and one PostgreSQL server'
export SHOAL_LOG_FORMAT=human NO_COLOR=1 STATE_DIRECTORY=$PWD/state SAGARUN_KEYS=$PWD/keys
unset DLOCK_STORE
unset SAGARUN_STORE
bin=${POSTGRES_BIN:-$(printf '%s\n' /usr/lib/postgresql/*/bin | sort -V | tail -n 1)}
[ -x "$bin/initdb" ] || fail 'PostgreSQL is not installed; set POSTGRES_BIN to its programs'
PATH=$PATH:$bin

# PostgreSQL refuses to run as root.
as_server() (
	cd / || exit
	[ "$(id -u)" -ne 0 ] || exec setpriv --reuid nobody --regid nogroup --clear-groups "$@"
	exec "$@"
)

await() { # COMMAND
	local deadline=$((SECONDS + 120))
	until eval "$1" >/dev/null 2>&1; do
		[ $SECONDS -lt $deadline ] || fail "timed out waiting for: $1"
		sleep 0.05
	done
}

# Prints the ids of a host's processes, which are recognized by their DEMO_HOST variable.
host_processes() { # HOST
	grep -lsxzF "DEMO_HOST=$PWD/$1" /proc/[0-9]*/environ | cut -d/ -f3
}

# All processes are stopped first, so that they cannot react to each other's death.
power_off() { # HOST
	local pids
	while mapfile -t pids < <(host_processes "$1") && [ ${#pids[@]} -gt 0 ]; do
		kill -STOP "${pids[@]}" 2>/dev/null
		kill -KILL "${pids[@]}" 2>/dev/null
	done
}

clean_up() {
	local host
	for host in web1 web2 web3; do power_off $host; done
	as_server "$bin/pg_ctl" -s -m immediate -D "$server/data" stop 2>/dev/null
	rm -rf "$server" "$PWD"
}

# The server has only a socket in a private directory, whose path must be short.
server=$(mktemp -d /tmp/shoal-demo.XXXXXX) || exit
trap clean_up EXIT
[ "$(id -u)" -ne 0 ] || chown nobody "$server"
as_server "$bin/initdb" -U shoal -A trust -E UTF8 --locale=C --no-sync "$server/data" >/dev/null ||
    fail 'cannot create the database'
as_server "$bin/pg_ctl" -s -w -D "$server/data" -l "$server/log" \
    -o "-k $server -p 5432 -c listen_addresses=" start || fail 'cannot start PostgreSQL'

cat >invoice <<'END'
echo "${DEMO_HOST##*/} begins $1" >>log
until [ -e finish ]; do sleep 0.05; done
echo "$1 was sent by ${DEMO_HOST##*/}"
END

say 'A temporary PostgreSQL server is running. One variable moves the queue there.'
show "export SHOAL_STORE='postgresql://shoal@:5432/postgres?host=$server'"
say 'Each of three hosts runs a worker. Here the hosts are processes on one machine.' \
    '    sagarun work -j 1 --ttl 3s --output invoice -- sh invoice'
for host in web1 web2 web3; do
	DEMO_HOST=$PWD/$host sagarun work -j 1 --ttl 3s --output invoice -- sh invoice 2>$host.log &
	disown
done
show 'for n in 1 2 3 4 5; do sagarun submit -q invoice order-$n -i job-$n; done 2>submit.log'
say 'An application can submit a job in its own SQL transaction.'
show "psql -XAt -h $server -p 5432 -U shoal postgres \\
    -c \"SELECT shoal_sagarun.submit('invoice', jsonb_build_object('arg', 'order-6'), 'job-6')\""
await '[ "$(wc -l <log)" -ge 3 ]'
show 'sort log'

lost=$(sed -n 's/^web2 begins order-//p' log | head -n 1)
say "web2 loses power during order-$lost: its worker and the job are killed." \
    'When its lease of 3 seconds has expired, another worker runs the job again.'
show 'power_off web2'
touch finish
show 'sagarun wait -w 2m job-{1..6}'
show "grep order-$lost log"
[ "$(grep -c "order-$lost" log)" -ge 2 ] || fail 'the interrupted job was not repeated'

shown 'All six jobs have finished, although one of the three hosts died.'
