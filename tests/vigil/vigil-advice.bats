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

@test "on a terminal, notify --test lists the jobs that each filtered receiver gets alerts for" {
	local write='umask 077; mkdir -p /etc/shoal; cat >/etc/shoal/vigil-receivers'
	printf '%s\n' 'job=ann:dump command true 1' "job='backup*, dump' command true 2" \
	    'command true 3' | as root sh -c "$write"
	on_terminal 'vigil notify --test' >out
	grep 'command-1 gets the alerts of 0 of' out
	grep 'command-2 gets .*: backup on db1$' out
	[[ $(as root vigil notify --test 2>&1) != *gets* ]]

	echo 'job=backup command true' | as root sh -c "$write"
	on_terminal 'vigil notify --test' | grep 'command-1 gets .*dump on db1'
}
