# A month of use: cron jobs on four hosts under a simulated clock.
# See docs/dev/simulations.md.

load ../../lib/common
load ../lib/compare

# The three days take minutes of processor time, and other suites run beside them.
# shellcheck disable=SC2034
BATS_TEST_TIMEOUT=$([ -n "${SOAK-}" ] && echo 10800 || echo 880)

setup() { cd "$BATS_TEST_TMPDIR" || return; }

@test "simulated days of cron jobs on several hosts produce exactly the expected mail" {
	local days=3 results=$B/tests/log/month
	[ -z "${SOAK-}" ] || days=30
	[ -z "${SHOAL_SAN-}" ] || skip "by design: a sanitizer is too slow for 100,000 processes"
	[ "$(id -u)" -eq 0 ] && unshare --mount --net --pid --fork true ||
	    skip "by design: only root can create hosts with several users"
	needs crontab curl ip
	mkdir -p "$results"
	"$BATS_TEST_DIRNAME/../play.sh" "$days" "$results" 3>&-
}

@test "compare_mail detects a missing, extra, repeated or late message" {
	cat >expected <<-'END'
		# A comment
		day 1 02:00 root@solo a failed after *
		    reason
		day 1 03:0[01] root@solo b is late
		day 10 00:00 root@solo after the end
	END
	local a=$'day  1 02:00 root@solo a failed after 2ms\n    reason'
	local b='day  1 03:01 root@solo b is late'
	compare() { compare_mail expected <(printf '%s\n' "$@") 'day  4 00:00'; }

	compare "$b" "$a"
	run compare "$a"
	[[ $status -eq 1 && $output == 'missing: day  1 03:0[01] root@solo b is late' ]]
	run compare "$a" "$b" "$b"
	[[ $status -eq 1 && $output == "extra:   $b" ]]
	exits_with 1 compare "$a" "${b/03:01/03:02}"
	exits_with 1 compare "$a" "${b/root/bob}"
	exits_with 1 compare "${a/reason/$'more\n    reason'}" "$b"
	exits_with 1 compare "${a%$'\n'*}" "$b"
}
