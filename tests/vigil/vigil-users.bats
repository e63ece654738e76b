# The jobs of all users of a host: how they reach root's check, or the user's own.

load lib/server
load lib/host

setup() {
	server_setup
	host_setup
}
teardown() {
	host_teardown
	server_teardown
}

# join: starts a server and joins the host to it.
join() {
	vigil keygen hosts.key
	serve --key-file hosts.key
	as root vigil join "$at" <hosts.key
}

# report: runs the line that join has written for cron.
report() { as root sh -c "$(sed -n 's/^\* \* \* \* \*  root  //p' etc/cron.d/vigil) --no-host"; }

@test "after join the server gets the jobs of all users, and each user sees only their own" {
	join
	run -0 as ann vigil ls
	as root vigil run backup 24h -- echo 'of root'
	run -3 as ann vigil run certs 1h -- sh -c 'echo secret; exit 3'
	as www vigil run backup -- echo other
	[ "$(jobs_of ann)" = ann:certs:FAILED ]
	run -0 report
	[ -z "$output" ]
	[ "$(json '[.list[] | "\(.user):\(.job):\(.state)"] | sort | join(" ")')" = \
	    'ann:certs:FAILED root:backup:ok www:backup:ok' ]
	[ "$(jobs_of ann)" = ann:certs:FAILED ]
	[ "$(jobs_of bob)" = '' ]
	[ "$(as ann vigil show certs | tail -n 1)" = secret ]
	[ "$(as ann vigil log | wc -l)" -eq 1 ]
	[ "$(as www vigil show backup | tail -n 1)" = other ]
	run -1 as www vigil show certs
	as ann vigil mute certs 1h
	as root vigil ls | grep -q 'certs .*muted'
	run ! as www cat /var/lib/shoal/vigil/users/61001
	run ! as www ls /var/lib/shoal/vigil/runs/61001
	run ! as www ls /var/lib/shoal/vigil/events
}
