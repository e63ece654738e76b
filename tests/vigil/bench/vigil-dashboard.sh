#!/bin/bash
# Measures the memory of vigil serve and the load time of its page, for a large fleet with a week
# of history.  All runs arrive through POST /v1/report.  `make bench BENCH=vigil-dashboard` runs it.
# It first measures a server with 100 hosts that send overviews and have 10,000 jobs.
#
# HOSTS=1000     hosts, each with 10 hourly jobs; 1,000 hosts need 1 GB of disk space
# HOSTS=0        only that first measurement
# QUICK=1        a smoke run with 2 hosts
#
# No figure is asserted: the exit status is 0 unless a step fails.
set -eu -o pipefail

overview_hosts=100 loads=15
[ -z "${QUICK-}" ] || HOSTS=${HOSTS:-2} overview_hosts=2 loads=1
: "${HOSTS:=1000}" "${TMPDIR:?is set by scripts/with-build}"
tests=$(realpath "$(dirname "$0")/../..")
# shellcheck source=tests/lib/common.bash
source "$tests/lib/common.bash"
# shellcheck source=tests/lib/browser.bash
source "$tests/lib/browser.bash"
if ! type -P node chromium faketime >/dev/null; then
	echo 'skipped: node, chromium or faketime is not installed'
	exit 0
fi
dir=$TMPDIR/bench-vigil-dashboard
mkdir -p "$dir"
cd "$dir"
server=''
trap '[ -z "$server" ] || stop "$server"; rm -rf "$dir"' EXIT

start_server() {
	rm -f port
	vigil serve -s store --listen "127.0.0.1:$(free_port)" --port-file port \
	    --silence 365d "$@" 2>>log &
	server=$!
	wait_for 600 test -s port
	at=http://127.0.0.1:$(<port)
	export at
}

print_memory() {
	awk -v what="$1" '{ mb[$1] = $2 * 1024 / 1e6 }
	END { printf "%-44s %6.1f MB resident, %6.1f MB at the peak\n", what, mb["VmRSS:"],
	    mb["VmHWM:"] }' "/proc/$server/status"
	figure 'vigil serve' "peak memory $1" MB \
	    "$(awk '$1 == "VmHWM:" { print $2 }' "/proc/$server/status") * 1024 / 1e6"
}

# The time runs from the start of the navigation until the view has been painted, by the page's own
# clock.  It includes up to 20 ms of polling by the driver.
print_page_times() {
	drive <<-'JS'
		const painted = (selector) => document.querySelector(selector)?.offsetHeight &&
			new Promise((resolve) => requestAnimationFrame(() =>
				setTimeout(() => resolve(performance.now()))));
		for (const [name, fragment, selector] of [["overview", "", ".jobs"],
			["job", "#host=host1&user=root&job=job1&runs=all", ".graph"]]) {
			const times = [];
			for (let i = 0; i < 5; i++) {
				await page.open(env.at + "/" + fragment);
				times.push(Math.round(await page.until(painted, selector)));
			}
			console.log(`${name} view in Chromium, 5 loads: ${times.join(", ")} ms`);
		}
	JS
}

inode_of_table() { stat -c %i store/server/table; }
has_new_table() { [ "$(inode_of_table)" != "$1" ]; }

# A compaction keeps the last event of each job.
is_compacted() {
	local jobs=$((HOSTS * 10))
	[ "$(cat store/server/events/log/*.evl | grep -acm $((jobs + 1)) RunEnded)" -le "$jobs" ]
}

# save_table_at OFFSET: moves the server's clock, and waits until the server has saved its table.
save_table_at() {
	local old
	old=$(inode_of_table)
	curl -fsS "$at/healthz" "$at/healthz" >/dev/null
	echo "$1" >clock.new
	mv clock.new clock
	wait_for 600 has_new_table "$old"
}

# Prints the median times to paint the job list and the system view.
measure_painting() {
	loads=$loads drive <<-'JS'
		const painted = (selector) => document.querySelector(selector)?.offsetHeight &&
			new Promise((resolve) => requestAnimationFrame(() =>
				setTimeout(() => resolve(performance.now()))));
		const jobs = [], system = [];
		for (let i = 0; i < env.loads; i++) {
			await page.open(env.at);
			jobs.push(await page.until(painted, ".jobs"));
			system.push(await page.until(painted, ".part"));
		}
		const median = (times) => times.sort((a, b) => a - b)[times.length >> 1];
		console.log([jobs, system].map(median).join(" "));
	JS
}

peak_mb() { awk '$1 == "VmHWM:" { print $2 * 1024 / 1e6 }' "/proc/$1/status"; }

print_overview_figure() { # WHAT UNIT VALUE
	printf '%-30s %6.1f %s\n' "$1" "$3" "$2"
	figure 'vigil serve' "hosts with overviews: $1" "$2" "$3"
}

measure_with_overviews() {
	local jobs system
	start_server --notify true
	node "$tests/vigil/lib/fleet.js" "$at" "$overview_hosts" overviews
	curl -fsS "$at/v1/jobs?max=0" | jq -r '"\(.jobs) jobs on \(.hosts) hosts"'
	measure_painting >medians
	read -r jobs system <medians
	print_overview_figure 'Chromium paints the overview' ms "$jobs"
	printf '%-30s %6.1f ms\n' 'the system view follows at' "$system"
	print_overview_figure 'peak memory' MB "$(peak_mb "$server")"
	stop "$server"
	server=''
	rm -rf store
}

measure_with_overviews
[ "$HOSTS" -gt 0 ] || exit 0

start_server --notify true
node "$tests/vigil/lib/fleet.js" "$at" "$HOSTS"
curl -fsS "$at/v1/jobs?max=0" | jq -r '"\(.jobs) jobs, \(.jobs * 168) runs"'
print_memory 'after the week of reports'
print_page_times | tee loads
figure 'vigil serve' 'Chromium paints the overview, slowest of 5 loads' ms \
    "$(sed -n '/^overview/ s/.*: //p' loads | grep -oE '[0-9]+' | sort -n | tail -n 1)"
for path in metrics 'v1/jobs?lines'; do curl -fsS "$at/$path" >/dev/null; done
for ((i = 1; i <= HOSTS; i += 10)); do
	curl -fsS "$at/v1/job?host=host$i&user=root&job=job1&runs=500" >/dev/null
done
print_memory 'after the page, metrics and job views'

# The server saves its table every five minutes, and compacts its store once a day.  After 91 days
# it has to rewrite every segment.
stop "$server"
echo +0 >clock
LD_PRELOAD=$(faketime -m -f +0 printenv LD_PRELOAD) FAKETIME_NO_CACHE=1 \
    FAKETIME_DONT_FAKE_MONOTONIC=1 FAKETIME_TIMESTAMP_FILE=$PWD/clock start_server
save_table_at +10m
save_table_at +91d
wait_for 900 is_compacted
print_memory 'after a restart, saves and a compaction'
