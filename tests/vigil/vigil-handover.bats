# Kills the checks that hand jobs over between root and a user, at each system call.
# shellcheck disable=SC2034,SC2317 # host.bash reads ahead, and at_each_call runs promise

load lib/host

setup() {
	host_setup
	needs_clock
	install "$B/tests/programs/kill_at" "/proc/$host_pid/root/usr/local/bin"
	as root vigil setup --no-cron
}
teardown() { host_teardown; }

# at_each_call USER PROMISE: kills the user's check at each call that renames, links, removes or
# syncs, each time in a copy of the present state, and then runs the function PROMISE.
at_each_call() {
	local call count=0 check=(vigil check --no-host) log=/var/lib/calls/log
	as root sh -ec 'cp -a /var/lib/shoal /home/ann /usr/local; mkdir -m 777 /var/lib/calls'
	as "$1" kill_at $log - "${check[@]}"
	for call in $(as root awk '$2 ~ /rename|link|sync/ { print $1 }' $log); do
		as root sh -ec 'rm -r /var/lib/shoal /home/ann
			cp -a /usr/local/shoal /var/lib; cp -a /usr/local/ann /home'
		as "$1" kill_at $log "$call" "${check[@]}" || :
		echo "killed at $call"
		"$2"
		count=$((count + 1))
	done
	[ "$count" -gt 3 ]
}

@test "no job is lost if a user's check is killed while it takes jobs over from root's check" {
	as ann vigil run old 1h -- true
	mail_of root
	as ann vigil run new 1h -- true
	promise() {
		[ "$(mail_of root; mail_of ann; mail_of root)" = '' ]
		[ "$(jobs_of ann)" = 'ann:new:ok ann:old:ok' ]
		[ "$(jobs_of root)" = '' ]
	}
	at_each_call ann promise
}

@test "no job is lost if root's check is killed while it takes over a user's jobs" {
	as ann vigil run old 1h -- true
	mail_of ann
	mail_of root
	as ann vigil run new 1h -- true
	ahead=+15m
	mail_of root
	promise() {
		[ "$(mail_of root)" = '' ]
		[ "$(jobs_of root)" = 'ann:new:ok ann:old:ok' ]
		[ "$(jobs_of ann)" = 'ann:new:ok ann:old:ok' ]
	}
	at_each_call root promise
}
