# Event stores in a directory that the real systemd-tmpfiles cleans.

load ../lib/evlog

setup() {
	evlog_setup
	needs systemd-tmpfiles
	evlog init
}
teardown() { evlog_teardown; }

# clean DIR: removes everything in DIR that systemd-tmpfiles would remove once it is old.
clean() {
	touch "$1/stale"
	echo "e $PWD/$1 - - - 0" >rule.conf
	systemd-tmpfiles --clean "$PWD/rule.conf"
	[ ! -e "$1/stale" ]
}

@test "systemd-tmpfiles does not remove the files of a store that is in use" {
	mkdir tmp
	mv s tmp
	ln -s tmp/s s
	fill s 1 2
	chmod -t tmp/s/{lock,ctl} # as in a store of an earlier release
	evlog consume c s -f -- sh -c 'cat >>seen' 3>&- &
	started $!
	wait_for 60 grep -qs e-2 seen
	clean tmp
	clean tmp/s
	ls tmp/s/{lock,ctl,cursors/c}
	events 3 3 | flock -n tmp/s evlog append -q s
	wait_for 60 grep -qs e-3 seen
	[ "$(numbers s)" = '1 2 3' ]
}

@test "a new store can be created after systemd-tmpfiles has removed an idle store at that path" {
	fill s 1 2
	clean s
	fill s 5 6
	[ "$(numbers s)" = '5 6' ]
	evlog verify --deep
}
