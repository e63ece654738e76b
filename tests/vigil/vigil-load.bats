# All hosts report in the same second: no run is lost, and the page stays responsive.
bats_require_minimum_version 1.5.0

load lib/server

setup() { server_setup; }
teardown() { server_teardown; }

# reports HOSTS JOBS: writes a report for each host to the files h1, h2 and so on, with the start
# and end of each job.  The curl configuration in the file curls sends all of them.
reports() {
	awk -v hosts="$1" -v jobs="$2" -v at="$at" -v now="$(stamp 0)" \
	    -v begin="$(stamp -60)" -v due="$(stamp 86340)" '
	function put(name, value) { printf "\"%s\":\"%s\",", name, value >file }
	function put_event(type) {
		printf "{" >file
		put("type", type)
		put("id", "run-" h "-" j)
		printf "\"data\":{" >file
		put("host", "host" h); put("user", "root"); put("job", "job" j)
		put("begin", begin); put("every", "24h"); put("due", due)
		if (type == "RunEnded") {
			put("end", now); put("output", "all is well")
			printf "\"took_ms\":60000,\"status\":0," >file
		}
		print "\"grace_ms\":8640000}}" >file
	}
	BEGIN {
		for (h = 1; h <= hosts; h++) {
			file = "h" h
			printf "{" >file
			put("host", "host" h); put("time", now); put("boot_ns", "9")
			put("boot_id", sprintf("%032d", h))
			print "\"complete\":true}" >file
			for (j = 1; j <= jobs; j++) {
				put_event("RunBegan")
				put_event("RunEnded")
			}
			close(file)
			printf "url = %s/v1/report\ndata-binary = @%s\noutput = answers\n%s",
			    at, file, h < hosts ? "next\n" : "" >"curls"
		}
	}'
}

@test "the server records all jobs of many hosts, and uses little memory" {
	hosts=$(rounds 100)
	serve
	reports "$hosts" 10
	curl -sS -Z --parallel-max 100 -K curls >answers 2>&1
	[ "$(json '"\(.hosts) \(.jobs) \(.troubled)"')" = "$hosts $((hosts * 10)) 0" ]
	[ "$(json '.list | map(select(.state == "ok")) | length' '/v1/jobs?max=100000')" = \
	    $((hosts * 10)) ]
	curl -s "$at/metrics" >metrics
	[ "$(grep -c '^job_last_success_timestamp_seconds{' metrics)" = $((hosts * 10)) ]
	memory=$(awk '$1 == "VmRSS:" { print $2 }' "/proc/$server/status")
	[ "$memory" -lt 100000 ] || [ -n "${SHOAL_SAN-}" ]
	echo "# $hosts hosts with 10 jobs each: $((memory / 1024)) MiB; the page's data in" \
	    "$(curl -s -o /dev/null -w '%{time_total}' "$at/v1/jobs") s" >&3
	stop "$server"
	serve
	[ "$(json .jobs)" = $((hosts * 10)) ]
}

all_have_one() {
	curl -s "$at/v1/jobs?lines" | jq -se --argjson n "$1" \
	    'length == $n and all((.history | length) == 1 and .running == 0)' >/dev/null
}

@test "a server that is killed while hosts report records each run exactly once" {
	hosts=$(rounds 50)
	serve
	reports "$hosts" 5
	for _ in 1 2 3 4 5; do
		# Another process may get the port of a killed server, and never answer.
		curl -sS -m 10 -Z --parallel-max 20 -K curls >answers 2>&1 3>&- &
		sending=$!
		sleep "0.0$((RANDOM % 100))" # kill at a random time
		kill -9 "$server"
		wait "$server" "$sending" || :
		before=$at
		serve
		sed -i "s,$before/,$at/," curls
	done
	curl -sS -Z --parallel-max 20 -K curls >answers 2>&1
	all_have_one $((hosts * 5))
}
