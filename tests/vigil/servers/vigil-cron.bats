# Tests vigil crontab --wrap with Debian's cron, which runs the original and the wrapped lines as
# @reboot jobs.

load ../../lib/common

setup() {
	cd "$BATS_TEST_TMPDIR" || return
	needs cron unshare
	unshare -m mount -t tmpfs none /run 2>/dev/null ||
	    skip "by design: only root may give cron a spool of its own"
}
teardown() { [ -z "${cron-}" ] || stop "$cron"; }

# cron_runs TABLE DIR FILE...: runs cron with TABLE as root's crontab and no other crontab, until
# these files exist in DIR. Mail goes to DIR/mail.
cron_runs() {
	mkdir "$2"
	{
		printf 'O=%s\nVIGIL_STORE=%s\n' "$PWD/$2" "$PWD/store"
		cat "$1"
	} >table
	cp "$(command -v cron)" cron
	printf '#!/bin/sh\nsed "1,/^$/d" >%s; mv %s %s\n' "$PWD/$2/"{part,part,mail} >sendmail
	# cron gets a private spool and /run, because a file in /run would tell it that the @reboot
	# jobs have already run.
	unshare -m --propagation private sh -ec '
		for dir in /var/spool /run /etc/cron.d /usr/sbin; do mount -t tmpfs none $dir; done
		mount --bind /dev/null /etc/crontab
		install sendmail /usr/sbin
		mkdir -p -m 700 /var/spool/cron/crontabs
		install -m 600 table /var/spool/cron/crontabs/root
		exec ./cron -f' >cron.log 2>&1 3>&- &
	cron=$!
	(cd "$2" && wait_for 60 ls "${@:3}" >/dev/null 2>&1)
	stop "$cron"
	cron=
}

# compare FILE...: runs bare.tab, and then the same with each line wrapped.
compare() {
	vigil crontab --wrap bare.tab >wrapped
	[ "$(grep -c 'vigil run' wrapped)" -eq "$(grep -c '^@reboot' bare.tab)" ]
	cron_runs bare.tab bare "$@"
	cron_runs wrapped watched "$@"
	diff -r bare watched
}

@test "cron runs a wrapped line with the same result as the original line" {
	cat >bare.tab <<-'END'
		@reboot printf '[\%s]' "a\%b" \\ '\\' \a \\\% >$O/1; touch $O/1.end
		@reboot echo one | cat >$O/2; touch $O/2.end
		@reboot (cat; echo "it's" $(date +\%C | wc -c)) >$O/3; touch $O/3.end
		@reboot printf '[\%s]' 'x\' '$HOME' "$HOME" \' \\\\ $0 >$O/4; touch $O/4.end
		@reboot env | grep -v '^_\|^O=\|VIGIL\|SHOAL\|^SHLVL=' | sort >$O/5; touch $O/5.end
		PATH=$PATH:/usr/local/bin
		@reboot echo "$PATH" >$O/6; : >$O/6.end
	END
	compare {1..6}.end
	grep -q pipefail wrapped
}

@test "redirections and conditions work in wrapped lines, and alerts include the error output" {
	printf '#!/bin/sh\necho "out $1"; echo "error $1" >&2; : >"$O/$1.end"; exit 2\n' >job
	chmod +x job
	cat >bare.tab <<-END
		@reboot test -e /nowhere && $PWD/job never
		@reboot cd \$O && $PWD/job a >>a-\$(date +\\%C) 2>&1
		@reboot $PWD/job b >\$O/b.out 2>\$O/b.err
		@reboot [ -x $PWD/job ] && $PWD/job c >/dev/null 2>&1 # quiet
		SHELL=/bin/bash
		@reboot $PWD/job d &>\$O/d
	END
	compare {a..d}.end
	all_ended() { [ "$(vigil -s store ls --json | grep -c FAILED)" = 4 ]; }
	wait_for 60 all_ended
	vigil -s store check --no-host >alerts
	[ "$(grep -o '\(out\|error\) .$' alerts | sort | paste -sd ,)" = \
	    'error a,error b,error c,error d,out a,out c,out d' ]
}

@test "cron's mail has all of the output, in order, and nothing from vigil" {
	echo '@reboot echo first; echo second >&2; seq 30000; exit 3' >bare.tab
	compare mail
	{ echo first; echo second; seq 30000; } | cmp - watched/mail
}
