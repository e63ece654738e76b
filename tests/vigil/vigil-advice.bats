# Advice that vigil prints only on a terminal.

load lib/host

setup() {
	host_setup
	as root vigil setup >/dev/null
	as ann vigil run dump 1d -- true
	as root vigil run backup 1d -- true
	as root vigil check --no-host
}
teardown() { host_teardown; }

on_terminal() { as root script -qec "$1" /dev/null </dev/null | tr -d '\r'; }

@test "on a terminal, running another user's job warns that this creates a second job" {
	on_terminal 'vigil run dump -- true' | grep "second job 'dump'.*sudo -u ann"
	[ -z "$(on_terminal 'vigil run backup -- true')" ]
	[ -z "$(as root vigil run dump -- true 2>&1)" ]
}
