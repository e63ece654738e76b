# vigil crontab: lines whose exit status hides a failure, and the corrected lines.

load lib/vigil

setup() {
	vigil_setup
	mkdir bin
	printf '#!/bin/sh\necho "dump $*" >>calls; cat >>calls; exit "$STATUS"\n' >bin/dump
	printf '#!/bin/sh\necho "next $*" >>calls\n' >bin/next
	chmod +x bin/*
	PATH=$PWD/bin:$PATH
}

# corrections ARGUMENT...: prints the corrected lines of vigil crontab.
corrections() { vigil crontab "$@" 2>&1 >/dev/null | sed -n '/replace it with:/{n;p}'; }

# as_cron STATUS FILE: runs a line as cron does, with a dump that exits with STATUS.
as_cron() {
	local command input
	IFS=% read -r command input < <(sed 's/^@daily//; s/\\%/\x01/g' "$2")
	rm -f calls
	STATUS=$1 dash -c "${command//$'\1'/%}" <<<"$input"
}

@test "--wrap writes a line that reports a hidden failure, and runs the same commands" {
	local line
	while IFS= read -r line; do
		printf '@daily\t%s\n' "$line" | tee table
		vigil crontab --wrap table | tee fixed
		[ -z "$(corrections table)$(corrections --wrap table)$(corrections fixed)" ]
		as_cron 0 fixed
		run ! as_cron 2 fixed
		[ "$(vigil log -n 1 --json | jq .status)" = "$status" ]
		mv calls fixed.calls
		as_cron 2 table
		diff calls fixed.calls
	done <<-'END'
		dump | gzip >db.gz
		dump "it's" $(date +\%C) 2>&1 | cat
		test -d / && (cd . && dump | cat) >>log 2>&1
		( dump; next ) >log-$(date +\%C) 2>&1
		dump && echo ok || echo bad | cat
		dump && next ||echo failed
		next stop; A=1 dump | cat; next start;
		dump; next || true # a comment
		bash --norc -c 'dump "a;b" | cat'
		dump; echo $? >>calls
		dump || echo "status $?" >>calls
		flock -n lock -c 'dump | gzip >db.gz'
	END
}

@test "--wrap leaves a command as it is if the correction could change what runs" {
	local line
	while IFS= read -r line; do
		printf '@daily %s\n' "$line" | tee table
		vigil crontab --wrap table | tee wrapped
		[[ $(<wrapped) == *" -- /bin/sh -c '${line//\'/\'\\\'\'}'" ]]
		[ -n "$(corrections table)" ]
	done <<-'END'
		dump | gzip >db.gz && next
		dump | cat || next
		(dump; next) && next
		if dump | cat; then next; fi
		set -e; dump | cat; next
		dump | cat; next $?
		sh -c 'dump; next' && next
		docker exec db sh -c 'dump | gzip'
		echo 'a\nb' | dump | cat
		dump {a,b} | cat
		dump &
		dump &>/dev/null
	END
}

@test "the suggested fix for a cron line that hides failures exits non-zero on a failure" {
	local line
	while IFS= read -r line; do
		printf '@daily\t%s\n' "$line" | tee table
		corrections table | tee fixed
		[ "$(wc -l <fixed)" = 1 ]
		vigil crontab --wrap table >wrapped
		corrections --wrap table | diff fixed -
		corrections wrapped | diff fixed -
		[ -z "$(corrections fixed)" ]
		as_cron 0 fixed
		run ! as_cron 2 fixed
		[ "$(vigil log -n 1 --json | jq .status)" = "$status" ]
		[[ $line != *'&' && $line != *'&>'* ]] || continue
		mv calls fixed.calls
		as_cron 2 table
		diff calls fixed.calls
	done <<-'END'
		dump &>/dev/null
		dump &
		vigil run a -- sh -c "dump $HOME | cat" >log
		vigil run a -- nice sh -ec 'dump || echo failed'
		vigil run a -- dump "it's" | gzip >db.gz%input
		cd "$PWD" && vigil run a -- next && dump | gzip >db.gz
		vigil run a -- dump; next
	END
}

@test "a line that reports its failure, or ignores it on purpose, gets no correction" {
	sed '/^SHELL/!s/^/@daily /' >table <<-'END'
		dump 'a | b; c &' $(date | cut -c 1) >log 2>&1; # a | b
		cd /srv; . ./env; A=1; sleep 5; dump && next
		find . -exec dump {} \; -print%a | b
		echo select | dump
		yes | dump
		diff old new | logger
		sort big | sed 5q >top
		ps ax | grep -q dump || dump
		test -x /usr/sbin/anacron || { cd / && dump; }
		[ -x dump ] && dump || true
		if [ -x dump ]; then dump; fi
		dump || true # quiet
		dump | gzip || :
		dump; exit 0;
		dump || dump --again
		dump || exit 1; next
		dump; s=$?; next; exit $s
		set -e; dump; next
		bash -euo pipefail -c 'dump | gzip; next'
		vigil run a -- dump 2>&1 | logger
		vigil run a -- dump | tee log | mail -s dump root
		vigil run a -- dump && vigil run b -- next
		vigil run a -- dump || next
		flock lock psql -c 'select 1; select 2'
		runuser -u alice -- psql -c 'select 1; select 2'
		vigil start b; dump; vigil end b $?
		SHELL=/bin/bash
		dump &>log
		cd /srv && next && dump &>>log
		set -o pipefail; dump | gzip
		SHELL=/usr/bin/fish
		dump; and next
	END
	run -0 corrections table
	[ -z "$output" ]
	vigil crontab --wrap table >wrapped
	grep -F "'dump || true # quiet'" wrapped
	run -1 grep -e 'failed=' -e 'bash -o pipefail' wrapped
}

@test "the suggested fix for a pipeline under su -c uses bash with pipefail" {
	corrections - >fixed <<<"@daily vigil run a -- su -s /bin/sh alice -c 'dump | gzip'"
	grep -F "alice -s /bin/bash -c \"set -o pipefail; \"'dump | gzip'" fixed
	[ -z "$(corrections fixed)" ]
}

@test "a line with a DOS line end gets a warning instead of a garbled correction" {
	run -0 vigil crontab - <<<$'@daily dump | gzip\r'
	[[ $output == *'Unix line ends'* && $output != *'replace it'* ]]
}

@test "a crontab whose lines end in bare carriage returns gets a warning" {
	local first
	for first in '# nightly' MAILTO=ops '' '@daily first' '@daily mail ops%text'; do
		printf '%s\r@daily backup\r' "$first" >table
		run -0 --separate-stderr vigil crontab table
		[[ $stderr == *'table:1: '*'carriage return'*'Unix line ends'* ]]
		run -0 --separate-stderr vigil crontab --wrap table
		[[ $stderr == *'table:1: '*'carriage return'*'Unix line ends'* ]]
	done
	# This carriage return hides no job.
	printf '# at night\r\n@daily backup\n' >table
	run -0 --separate-stderr vigil crontab --wrap table
	[[ $output == $'# at night\r\n@daily '*'vigil run '* && $stderr != *carriage* ]]
}
