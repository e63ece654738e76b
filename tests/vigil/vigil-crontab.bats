# vigil crontab: lists the unmonitored jobs, and wraps crontab lines in vigil run.

bats_require_minimum_version 1.5.0
load ../lib/common
load ../lib/examples

setup() {
	cd "$BATS_TEST_TMPDIR" || return
	export VIGIL_STORE=$PWD/store
	mkdir bin
	# A stub of crontab(1) prints the file `own` as the user's crontab.
	printf '#!/bin/sh\n[ "$*" = -l ] && exec cat "%s/own"\n' "$PWD" >bin/crontab
	chmod +x bin/crontab
	PATH=$PWD/bin:$PATH
	cat >table <<-'END'
		# m h dom mon dow command
		MAILTO=me@example.org
		0 2 * * *	/opt/backup.sh --all
		@daily  vigil run old 24h -- old.sh
		  @hourly mail "it's" 1\% joe
	END
}

@test "the examples in vigil-crontab(1) run on a host with two crontabs" {
	mkdir -p root/etc/cron.d
	echo '@daily www clean.sh' >root/etc/cron.d/shop
	cp table own
	printf '#!/bin/sh\n[ "$1" = -l ] && exec cat own\nexec cp "$1" own\n' >bin/crontab
	sed '/^\$ /s| /etc/| root/etc/|; s/^\$ vigil crontab$/& --root root/' \
	    "$BATS_TEST_DIRNAME/../../man/vigil-crontab.1" >page.1
	run_examples page.1
	grep -F "vigil run backup -- " own
	grep '^@daily www .*vigil run clean @daily -- ' shop.new
}

# bats test_tags=quick
@test "crontab lists unmonitored lines, and suggests a job name for each" {
	vigil crontab table >list
	diff - list <<-'END'
		WHERE    WHEN       JOB     COMMAND
		table:3  0 2 * * *  backup  /opt/backup.sh --all
		table:5  @hourly    mail    mail "it's" 1\% joe
	END
	vigil crontab --json - <table | jq -r '"\(.line) \(.name) \(.when)"' >json
	diff json - <<<$'3 backup 0 2 * * *\n5 mail @hourly'
	run vigil crontab - <<<$'@daily vigil run a 24h -- b\n* * * * * vigil check'
	[ "$status" -eq 0 ]
	[ -z "$output" ]
}

# bats test_tags=quick
@test "the user's own table comes from crontab -l" {
	cp table own
	vigil crontab --json | jq -r 'select(.where == "crontab").name' >names
	diff names - <<<$'backup\nmail'
	vigil crontab --wrap >new
	grep -q 'run backup --' new
	rm own
	# If this succeeded with empty output, `crontab new` would then remove all jobs.
	run --separate-stderr vigil crontab --wrap
	[ "$status" -eq 66 ]
	[ -z "$output" ]
	[ -n "$stderr" ]
}

@test "crontab lists the crontabs of a whole system" {
	mkdir -p root/etc/cron.d root/var/spool/cron/crontabs
	echo '17 * * * * root cd / && run-parts cron.hourly' >root/etc/crontab
	echo '@hourly www /srv/clean.sh' >root/etc/cron.d/shop
	echo '@hourly www /srv/other.sh' >root/etc/cron.d/shop.dpkg-old
	echo '@weekly ./mine' >root/var/spool/cron/crontabs/joe
	vigil crontab --root root --json |
	    jq -r '[.where, .user, .when, .name, .command] | map(. // "-") | join("|")' >list
	diff list - <<-'END'
		root/etc/crontab|root|17 * * * *|run-parts|cd / && run-parts cron.hourly
		root/etc/cron.d/shop|www|@hourly|clean|/srv/clean.sh
		root/var/spool/cron/crontabs/joe|joe|@weekly|mine|./mine
	END
	mkdir empty
	run vigil crontab --root empty
	[ "$status" -eq 0 ]
	[ -z "$output" ]
}

# bats test_tags=quick
@test "--wrap changes only job lines, and is idempotent" {
	ln -s "$(command -v vigil)" bin/vigil
	sed -i "1i PATH=$PWD/bin:/bin" table
	vigil crontab --wrap table >new
	diff new - <<-END
		PATH=$PWD/bin:/bin
		# m h dom mon dow command
		MAILTO=me@example.org
		0 2 * * *	vigil run backup '0 2 * * *' -- /bin/sh -c '/opt/backup.sh --all'
		@daily  vigil run old 24h -- old.sh
		  @hourly vigil run mail @hourly -- /bin/sh -c 'mail "it'\\''s" 1\\% joe'
	END
	vigil crontab --wrap new | diff new -
	[ -z "$(vigil crontab new)" ]
}

@test "a wrapped line calls vigil by its full path if the crontab's PATH does not find it" {
	echo '@daily x' >one
	vigil crontab --wrap one >new
	[ "$(cat new)" = "@daily $(realpath "$(command -v vigil)") run x @daily -- /bin/sh -c 'x'" ]
}

@test "--wrap --system keeps the user field of a crontab line" {
	echo '@daily  www  x' >one
	vigil crontab --wrap --system one >new
	grep -q "^@daily  www  .*vigil run x @daily -- /bin/sh -c 'x'$" new
	vigil crontab --wrap one | grep -q "run www @daily -- /bin/sh -c 'www  x'$"
}

@test "a line that cannot be wrapped is kept, with the reason above it" {
	printf '%s\n' '5/15 * * * * x' SHELL=/usr/bin/fish '@daily x' SHELL=/bin/bash \
	    '@daily y' '0 2 * *' >odd
	printf '@daily %0980d' 0 >>odd
	vigil crontab --wrap odd >new
	[ "$(grep -c '^# vigil: not watched: ' new)" -eq 4 ]
	grep -q 'run y @daily -- /bin/bash -c' new
	diff <(grep -v '^# vigil\|run y' new) <(grep -v ' y$' odd)
	grep -B1 '^5/15' new | grep -q 'write 5-59/15'
	vigil crontab --wrap new | diff new -
}

@test "--wrap adapts a job's schedule to CRON_TZ=, but not to TZ=, in the crontab" {
	printf '%s\n' '0 2 * * 1-5 x' 'TZ = Asia/Tokyo' '0 2 * * 1-5 y' '@reboot z' >zoned
	vigil crontab --wrap zoned >new
	grep -q "run x '0 2 \* \* 1-5' --" new
	grep -qF "run y '0 2 * * 1-5' --" new
	grep -q "run z @reboot --" new
	printf '%s\n' 'CRON_TZ=Asia/Tokyo' '0 2 * * 1-5 y' >zoned
	vigil crontab --wrap zoned | grep -q ' run y 3d -- '
}

@test "cron fields with a zone are due in that zone, whatever TZ is" {
	due() { vigil log --json "$1" | jq -r .due; }
	TZ=XXX-5:17 vigil ping host '0 2 * * * localtime'
	[ "$(env -u TZ date -d "$(due host)" +%M)" = 00 ]
	TZ=XXX-5:17 vigil ping tokyo '0 2 * * * Asia/Tokyo'
	[[ $(due tokyo) == *T17:00:00* ]]
	run -64 vigil ping other '0 2 * * * Asia/Nowhere'
}

@test "a wrapped line runs its command, and its job is recorded" {
	echo "0 2 * * * echo \"it's\" here; exit 3" >one
	run -3 sh -c "$(vigil crontab --wrap one | sed 's/^0 2 \* \* \* //')"
	[ "$output" = "it's here" ]
	vigil check --no-host >/dev/null
	[ "$(vigil ls --json | jq -r '"\(.job) \(.every) \(.status)"')" = "echo 0 2 * * * 3" ]
}

@test "schedules that cron accepts are wrapped, and the list warns about invalid schedules" {
	printf '%s\n' '*/90 * * * * a' "$(seq -s , 0 59) 1 * * * b" $'61 *\t* * * c' >odd
	vigil crontab --wrap odd >new
	grep -qF "run a '*/60 * * * *' --" new
	grep -qF "run b '0-59 1 * * *' --" new
	run --separate-stderr vigil crontab odd
	[[ $stderr == "vigil: odd:3: the minute '61' is not between 0 and 59" ]]
	[[ ${lines[3]} == 'odd:3  61 * * * * '* ]]
}

@test "--wrap recognizes a system crontab by the user names in its lines" {
	printf '%s\n' '17 * * * * root cd / && x' '@daily deploy /srv/y' >copy
	run --separate-stderr -0 vigil crontab --wrap copy
	[[ ${lines[0]} == '17 * * * * root '*"vigil run x "*"-c 'cd / && x'" ]]
	[[ ${lines[1]} == '@daily deploy '*'vigil run y '* ]]
	[[ $stderr == *'read as with --system'* ]]
	printf '%s\n' '@daily www-data php x' '@daily sync /srv' '@daily /srv/z' >mixed
	run --separate-stderr -0 vigil crontab --wrap mixed
	[[ ${lines[0]} == '# vigil: not watched: its command begins with the name of a user'* ]]
	[ "${lines[1]}" = '@daily www-data php x' ]
	[[ ${lines[2]} == *'vigil run sync'* && ${lines[3]} == *'vigil run z'* ]]
	[[ $stderr == *'mixed:1: not wrapped'* ]]
}

@test "--wrap assigns the job names that the list shows, in any order and on every run" {
	local site listed
	mkdir -p root/etc/cron.d
	for site in blog shop; do
		echo "* * * * * root cd /srv/$site && php artisan run" |
		    tee $site >root/etc/cron.d/$site
	done
	listed=$(vigil crontab --root root --json | jq -r .name)
	[[ $listed == $'artisan\nartisan-'???? ]]
	for site in shop blog shop blog; do
		cp $site root/etc/cron.d
		vigil crontab --wrap root/etc/cron.d/$site >new
		mv new root/etc/cron.d/$site
	done
	[ "$(sed -E 's/.*vigil run ([^ ]+).*/\1/' root/etc/cron.d/*)" = "$listed" ]
	sed -i -E 's/artisan-..../artisan/' root/etc/cron.d/shop
	vigil crontab --root root 2>&1 | grep -q "blog:1: .*shop:1 also runs 'artisan'"
}

@test "a new version of the installed crontab keeps its job names" {
	vigil crontab --wrap table >first
	cp first own
	vigil crontab --wrap table | diff first -
}

@test "an alert includes the error output even if the line redirects it to a log" {
	echo old >log
	printf '@daily %s\n' 'ls /none >>log 2>&1' 'ls -d / /nothing >data 2>/dev/null' >logs
	vigil crontab --wrap logs | sed 's/^@daily//' | sh || :
	vigil check --no-host >alerts
	[ "$(grep -c 'ls: .*/no' alerts)" = 2 ]
	run -1 grep -x ' *\(old\|/\)' alerts
	[ "$(wc -l <log) $(<data)" = '2 /' ]
}

@test "a wrapped line 'test ... && command' raises no alert if the test is false" {
	echo '0 */12 * * * test -e on && false' >guarded
	run --separate-stderr -0 vigil crontab --wrap guarded
	[[ $stderr == *"'false' runs only if a condition holds"* ]]
	echo "${output#0 ?/12 ? ? ? }" >line
	run -1 sh line
	[ -z "$(vigil check --no-host)" ]
	touch on
	run -1 sh line
	[[ $(vigil check --no-host) == 'false on '*' failed'* ]]
}

@test "--wrap leaves a leading grep -q or pgrep condition outside vigil run" {
	cat >table <<-'END'
	* * * * * grep -qi ERROR log && page
	* * * * * pgrep -x nginx >/dev/null && reload
	* * * * * grep ERROR log && copy
	END
	run --separate-stderr -0 vigil crontab --wrap table
	[ "$(grep -c '&& [^ ]*vigil run' <<<"$output")" -eq 2 ]
}

@test "crontab reports usage errors and unreadable input" {
	assert_usage_errors vigil <<-'END'
		crontab a b
		crontab --system
		crontab --wrap --json table
		crontab --wrap --root /
		crontab --root / table
	END
	run -66 vigil crontab missing
	head -c 5000000 /dev/zero | tr '\0' '\n' >big
	run -65 vigil crontab --wrap big
}

@test "--wrap refuses a line that seems to begin with a user name, even of an unknown user" {
	printf '@daily %s\n' 'deploy cd /srv && x' 'deploy /usr/bin/php x' 'deploy /srv/x.sh' \
	    'cronic /srv/y.sh' 'archive /srv' 'php /usr/local/bin/wp' >users
	run --separate-stderr -0 vigil crontab --wrap users
	[ "$(grep 'name of a user' <<<"$stderr" | cut -d : -f 3 | paste -sd ' ')" = '1 2 3' ]
}

@test "the lines that setup writes are neither listed nor wrapped" {
	vigil setup --root root
	run -0 vigil crontab --root root
	[ -z "$output" ]
	vigil crontab --wrap root/etc/cron.d/shoal | diff root/etc/cron.d/shoal -
}

@test "the alert for a wrapped line 'cd DIR && command >>log' includes the error output" {
	mkdir -p app/log
	printf '@daily cd %s && ls /none >>log/cron 2>&1\n' app missing >logs
	vigil crontab --wrap logs | sed 's/^@daily//' | xargs -d '\n' -n 1 dash -c || :
	vigil check --no-host >alerts
	grep -q 'ls: .*/none' app/log/cron
	grep -q 'ls: .*/none' alerts
	grep -q 'cd: .*missing' alerts
}

@test "a wrapped line 'cd DIR && command >>log' is recorded even if the log cannot be opened" {
	echo '@daily cd /tmp && ls /none >>missing/cron 2>&1' >logs
	vigil crontab --wrap logs | sed 's/^@daily//' | xargs -d '\n' -n 1 dash -c || :
	vigil check --no-host | grep 'ls: .*/none'
}

@test "an unescaped percent sign in a date format gets a warning" {
	printf '@daily %s\n' 'dump >$(date +%F)' 'dump `date +%F`' 'date +%F' 'date +"%F"' \
	    'dump $(date +\%F)' 'mail joe%hello' 'dump # 5%' >table
	for option in --json --wrap; do
		vigil crontab $option table 2>warnings
		[ "$(grep -o '[0-9]: cron ends' warnings | tr -dc 0-9)" = 1234 ]
	done
}

@test "an alert shows the program of a wrapped line, without its arguments" {
	local script shown n=0
	while read -r shown script; do
		run -2 vigil run job$((n++)) -- /bin/sh -c "exit 2; $script"
		vigil check --no-host | sed 1d | diff - <(echo "    command: $shown")
	done <<-'END'
		php cd /hush && php hush >hush # hush
		expdp expdp system/hush@orcl full=y
		get A='a hush' nice -n19 /opt/get -fsSu admin:hush
		echo echo hush | get
		rake bash -l -c 'TOKEN=hush rake hush'
		dump flock -n lock -c 'dump a/hush'
		dlock dlock --ttl 1m --store a/hush name dump
		script dlock --once=1d --store=a/hush nightly script
	END
	vigil show job0 | grep -qx 'command  php'
	[ "$(vigil show --json job0 | jq -r .command)" = php ]
	vigil run quiet --no-output -- /bin/sh -c ': hush'
	vigil run direct -- true hush
	run -1 grep -r hush store
}

@test "two vigil check lines for one store get a warning, unless vigil setup wrote one of them" {
	vigil setup --root root
	echo '* * * * * root vigil check' >root/etc/crontab
	[ -z "$(vigil crontab --root root 2>&1)" ]
	cp root/etc/crontab root/etc/cron.d/ops
	vigil crontab --root root 2>&1 | grep 'ops:1: root/etc/crontab also checks this store'
}

@test "--wrap takes no job name from an argument" {
	printf '@daily %s\n' 'expdp system/hush@orcl' 'curl https://web/hush' 'deploy hush' \
	    'perl -e hush' 'dlock --store hush a b' "sh -c 'mysql hush'" \
	    'php -f job.php hush' >table
	[ "$(vigil crontab --wrap table | grep -oP 'vigil run \K\S+' | xargs)" = \
	    'expdp curl deploy perl dlock mysql job' ]
}

@test "--wrap leaves lines whose meaning depends on the kind of cron" {
	printf '@daily root %s\n' 'echo x >o-$(date +%F)' 'mail joe%text' '-n backup' >table
	vigil crontab --wrap --system table >new
	[ "$(grep -c '^# vigil: not watched: ' new)" = 3 ]
	grep -v '^#' new | diff table -
}

@test "a wrapped line with flock -n is skipped while its lock is held" {
	printf '@daily %s\n' 'flock -n lock false' 'flock -n -E 9 b c' 'flock b rsync -n' >table
	vigil crontab --wrap table >new
	[ "$(grep -c 'E 75' new)" = 1 ]
	run -75 flock lock sh -c "$(sed -n '1s/^@daily//p' new)"
	[ -z "$(vigil check --no-host)" ]
}
