#!/bin/bash
# play.sh: plays tests/month/events for some days, and compares the mail with tests/month/expected.
#
# usage: B=BUILDDIR tests/month/play.sh DAYS DIR
#
# It needs root, and runs in namespaces of its own.  DIR gets the files `mailbox`, with all mail,
# `runs`, with a line for each run of a job, and `log`, with the events and their output.
# shellcheck disable=SC1091
set -eu
[ $$ -eq 1 ] || exec unshare --mount --net --pid --fork --kill-child --mount-proc "$0" "$@"

days=$1
results=$(realpath "$2")
month=$(realpath "${0%/*}")
B=$(realpath "$B")
export B TZ=Europe/Berlin LC_ALL=C
umask 022
source "$month/../lib/common.bash"
source "$month/lib/hosts.bash"
source "$month/lib/compare.bash"

# time_of DAY HH:MM: prints a local time on a simulated day, in seconds since 1970.
time_of() {
	date -d "$(date -d "2027-03-26 12:00 $1 days" +%F) $2" +%s
}

install_programs() {
	local bin=installed/usr/local/bin name
	# The programs are already built, possibly with other flags, so -o prevents a rebuild.
	make -s -C "$month/../.." -o all install B="$B" PREFIX=/usr/local DESTDIR="$PWD/installed"
	install -D "$B/tests/programs/month_cron" installed/usr/local/sbin/month_cron
	install -D "$B/tests/programs/month_preload.so" installed/usr/local/lib/month_preload.so
	install "$month"/bin/* "$bin"
	ln -s job "$bin/report"
	mkdir installed/usr/local/jobs
	grep -rhoP '/usr/local/jobs/\K[\w-]+' "$month/crontabs" | sort -u | while read -r name; do
		ln -s ../bin/job "installed/usr/local/jobs/$name"
	done
}

make_shared() {
	mkdir shared
	install -d -m 777 shared/orders
	install -m 666 /dev/null shared/mailbox
	install -m 666 /dev/null shared/runs
	cp -r "$month/crontabs" "$month/files" "$month/../../README.md" shared/
	chmod -R a+rX shared
}

# play_event HOST COMMAND: calls the event_* function that the command names, or else runs the
# command on the host.
play_event() {
	local words
	read -ra words <<<"$2"
	if declare -F "event_${words[0]//-/_}" >/dev/null; then
		"event_${words[0]//-/_}" "$1" "${words[@]:1}"
	else
		on "$1" sh -ec "$2"
	fi
}

play_events() {
	local word day time hosts command host at
	# Without -r, a backslash at the end of a line continues it.
	# shellcheck disable=SC2162
	while read -u 4 word day time hosts command; do
		[ "$word" = day ] || continue
		[ "$day" -le "$days" ] || break
		at=$(time_of "$day" "$time")
		if [ "$at" -lt "$now" ]; then
			echo "the events are not in the order of time at day $day $time"
			return 1
		fi
		[ "$at" -eq "$now" ] || run_until "$at"
		for host in ${hosts//,/ }; do
			echo "day $day $time $host $command"
			play_event "$host" "$command" 4<&-
		done
	done 4<"$month/events"
	run_until "$(time_of $((days + 1)) 00:00)"
}

finish() {
	local status=$?
	cp shared/mailbox shared/runs "$results"
	if [ "$status" -ne 0 ]; then
		echo "the script stopped at $(cat shared/now); its log ends with:"
		tail -n 8 "$results/log"
	fi
	compare_mail "$month/expected" shared/mailbox "$(cat shared/now)" && exit "$status"
	exit 1
}

mkdir -p "$results/world"
mount -t tmpfs -o mode=755 world "$results/world"
cd "$results/world"
ip link set lo up
install_programs >/dev/null
make_shared
# shellcheck disable=SC2034 # for run_until
first=$(time_of 1 00:00)
now=$(time_of 0 23:59)
exec 5>&1
trap 'finish >&5 2>&5' EXIT
play_events >"$results/log" 2>&1
