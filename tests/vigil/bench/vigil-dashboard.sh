#!/bin/bash
# Measures the memory of vigil serve and the load time of its page, for a large fleet with a week
# of history.  All runs arrive through POST /v1/report.  `make bench BENCH=vigil-dashboard` runs it.
# It first compares the server with 0.3.0, for 100 hosts that send overviews and have 10,000 jobs.
#
# HOSTS=1000     hosts, each with 10 hourly jobs; 1,000 hosts need 1 GB of disk space
# HOSTS=0        only the comparison
# QUICK=1        a smoke run with 2 hosts
#
# No figure is asserted: the exit status is 0 unless a step fails.
set -eu -o pipefail

compared_hosts=100 loads=15
[ -z "${QUICK-}" ] || HOSTS=${HOSTS:-2} compared_hosts=2 loads=1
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
released=$tests/../build-released-optimized/4507114/bin
[ -d "$released" ] || "$tests/../scripts/released" --optimized 4507114
dir=$TMPDIR/bench-vigil-dashboard
mkdir -p "$dir"
cd "$dir"
server='' old_server=''
trap 'for pid in $server $old_server; do stop "$pid"; done; rm -rf "$dir"' EXIT

start_server() {
	rm -f port
	vigil serve -s "${store-store}" --listen "127.0.0.1:$(free_port)" --port-file port \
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

# Prints the median times to paint the job list, with this version and with 0.3.0, and then the time
# to paint the system view.  The loads alternate, so that other work slows both versions alike.
measure_painting() {
	old_at=$1 loads=$loads drive <<-'JS'
		const painted = (selector) => document.querySelector(selector)?.offsetHeight &&
			new Promise((resolve) => requestAnimationFrame(() =>
				setTimeout(() => resolve(performance.now()))));
		const current = [], released = [], system = [];
		for (let i = 0; i < env.loads; i++) {
			await page.open(env.old_at);
			released.push(await page.until(painted, ".jobs"));
			await page.open(env.at);
			current.push(await page.until(painted, ".jobs"));
			system.push(await page.until(painted, ".part"));
		}
		const median = (times) => times.sort((a, b) => a - b)[times.length >> 1];
		console.log([current, released, system].map(median).join(" "));
	JS
}

peak_mb() { awk '$1 == "VmHWM:" { print $2 * 1024 / 1e6 }' "/proc/$1/status"; }

# print_comparison WHAT UNIT CURRENT RELEASED: prints a measurement of this version and of 0.3.0
# with their ratio, and records the current figure.
print_comparison() {
	printf '%-30s %6.1f %s, 0.3.0: %6.1f %s, ratio %.2f\n' "$1" "$3" "$2" "$4" "$2" \
	    "$(jq -n "$3 / $4")"
	figure 'vigil serve' "hosts with overviews: $1" "$2" "$3"
}

compare_with_release() {
	local old_at url current old system
	PATH=$released:$PATH store=old start_server --notify true
	old_server=$server old_at=$at
	store=new start_server --notify true
	for url in "$old_at" "$at"; do
		node "$tests/vigil/lib/fleet.js" "$url" "$compared_hosts" overviews
		curl -fsS "$url/v1/jobs?max=0" | jq -r '"\(.jobs) jobs on \(.hosts) hosts"'
	done
	measure_painting "$old_at" >medians
	read -r current old system <medians
	print_comparison 'Chromium paints the overview' ms "$current" "$old"
	printf '%-30s %6.1f ms\n' 'the system view follows at' "$system"
	print_comparison 'peak memory' MB "$(peak_mb "$server")" "$(peak_mb "$old_server")"
	stop "$server"
	stop "$old_server"
	server='' old_server=''
	rm -rf old new
}

if [ -d "$released" ]; then compare_with_release; else echo '0.3.0 is not built: no comparison'; fi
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
