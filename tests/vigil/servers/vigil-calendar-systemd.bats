# vigil's calendar schedules have the starts that `systemd-analyze calendar` prints.

load ../../lib/common

setup() { needs systemd-analyze python3; }

compare() { python3 "$BATS_TEST_DIRNAME/calendar-compare.py" "$B/tests/programs/next_starts" "$@"; }

@test "random expressions give the same start times as systemd, across zones and clock changes" {
	local count=300
	[ -z "${SOAK-}" ] || count=5000
	compare random "${SEED-1}" "$count"
}

@test "the timers of Debian's packages give the same start times as in systemd" {
	{
		# These are from anacron, apt, btrfsmaintenance, certbot, e2fsprogs, logrotate,
		# mdadm, php-common, sysstat and util-linux in Debian 12.
		printf '%s\n' '*-*-* 07..23:30' '*-*-* 6,18:00' '*-*-* 6:00' monthly \
		    '*-*-* 00,12:00:00' 'Sun *-*-* 03:10:00' daily 'Sun *-*-1..7 1:00:00' 1:05:00 \
		    2:00:00 '*-*-* *:09,39:00' '*:00/10' 00:07:00 weekly
		find /lib/systemd/system/ -name '*.timer' -type f \
		    -exec sed -n 's/^OnCalendar= *\(..*\)/\1/p' {} +
	} | sort -u | compare listed
}
