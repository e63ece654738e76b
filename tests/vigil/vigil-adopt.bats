# vigil adopt: the jobs of a host that has a new name.
# shellcheck disable=SC2034 # host.bash reads $ahead

load lib/host

setup() {
	host_setup
	as root vigil setup --no-cron
}
teardown() { host_teardown; }

# on_old USER ARGUMENT...: runs vigil under the earlier name of the host, which is db1 now.
on_old() { as "$1" env VIGIL_HOST=web1 vigil "${@:2}"; }

# bats test_tags=quick
@test "adopted jobs keep their state, runs and mutes, and no alert is repeated" {
	run on_old root run certs 24h -- sh -c 'echo expired; false'
	on_old ann run report '0 3 * * *' -- true
	run on_old bob run quiet 1h -- false
	on_old bob mute quiet 7d
	[[ $(on_old root check --no-host) == *'certs on web1 failed'* ]]
	before=$(on_old root ls --json; on_old root log --json)
	for _ in 1 2; do
		[ "$(as root vigil adopt web1 2>&1)" = '' ]
		[ "$(as root vigil ls --json; as root vigil log --json)" = "${before//web1/db1}" ]
	done
	[ "$(mail_of root)" = '' ]
	[[ $(as root vigil show certs) == *expired* ]]
	[ "$(as ann vigil ls --json | jq -r .host)" = db1 ]
	as root rm /var/lib/shoal/vigil/table
	[ "$(mail_of root)" = '' ]
	[ "$(jobs_of root)" = 'ann:report:ok bob:quiet:FAILED root:certs:FAILED' ]
	as root vigil run certs 24h -- true
	[[ $(mail_of root) == 'certs on db1 recovered'* ]]
}

@test "adopt moves the old host name's jobs with their unchecked runs and their mutes" {
	needs_clock
	on_old root run hourly 1h -- true
	on_old root run muted 1h -- true
	on_old root run both 30d -- true
	on_old root check --no-host
	run on_old ann run waiting 30d -- false
	as root vigil mute muted 7d
	as root vigil run both 20d -- true
	as root vigil adopt web1
	[[ $(mail_of root) == 'waiting'*'on db1 failed'* ]]
	as root vigil adopt web1
	[ "$(as root vigil ls --json | jq -r 'select(.job == "both").every')" = 20d ]
	mail=$(ahead=+2h mail_of root; ahead=+4h mail_of root)
	[[ $mail == *'hourly on db1'* && $mail != *web1* && $mail != *muted* ]]
}

@test "after a restore, adopt does not report a run that was unfinished in the backup" {
	for host in web1 db1; do
		as root env VIGIL_HOST=$host vigil start "backup-$host" 24h
		as root env VIGIL_HOST=$host vigil check --no-host
		as root sh -c 'rm /var/lib/shoal/vigil/runs/0/*'
		as root vigil adopt $host
		[ "$(mail_of root)" = '' ]
	done
	[[ $(jobs_of root) != *running* ]]
}

@test "only root can adopt the jobs of a former host name" {
	as root vigil adopt web1
	as root vigil -s /var/lib/missing adopt web1
	as root test ! -e /var/lib/missing
	on_old ann run report 1h -- true
	on_old root check --no-host
	run as ann vigil forget report
	[[ $status == 78 && $output == *"'vigil adopt web1' as root"* ]]
	run as ann vigil adopt web1
	[ "$status" = 77 ]
	as root vigil adopt web1
	as ann vigil forget report
	[ "$(mail_of root)" = '' ]
	[ "$(jobs_of root)" = '' ]
}
