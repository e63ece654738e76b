# Long commands show their progress on a terminal, and nowhere else.
bats_require_minimum_version 1.5.0

load ../raftd/lib/raftd

setup() {
	needs_terminal
	raftd_setup
	export STATE_DIRECTORY=$PWD/state EVLOG_STORE=$PWD/events SAGARUN_STORE=$PWD/sagas
	export DLOCK_STORE=$STATE_DIRECTORY
}
teardown() {
	stop_started
	raftd_teardown
}

# shows_progress PATTERN COMMAND: the shell command runs on a terminal, with a clock that is so fast
# that any operation is long.
shows_progress() {
	faketime -f '+0 x5000' script -qefc "$2" seen </dev/null >/dev/null 3>&-
	cat -v seen
	grep -aE "$1" seen
}

# The redrawn line must not remain in front of the prompt.
is_line_erased() { [[ $(grep -aF $'\e[K' seen | tail -n 1) == *$'\r\e[K' ]]; }

@test "evlog project shows how many events it has applied" {
	seq 2000 | evlog append -q s -t T
	echo '{upsert: "t", key: {id: .subject}, set: {n: 1}}' >model.jq
	shows_progress 'evlog: project: [0-9]+ of 2000 events' \
	    'evlog project first -j model.jq --into file:first'
	is_line_erased
	run -0 faketime -f '+0 x5000' evlog project second -j model.jq --into file:second
	[ "$output" = '' ]
}

@test "the progress display of evlog consume does not garble the output of its command" {
	seq 20 | evlog append -q s -t T
	shows_progress '^evlog: consume: [0-9]+ of 20 events' \
	    'evlog consume c -n 1 -- sh -c "cat >/dev/null; echo batch"'
	[ "$(grep -c $'^batch\r$' seen)" -eq 20 ]
}

@test "sagarun change and work --drain show the number of jobs as their progress" {
	seq 20 | sagarun submit -q mail --lines
	shows_progress 'sagarun: change: 20 jobs' 'sagarun change --name mail --priority 3'
	shows_progress '^sagarun: work: [0-9]+ runs of jobs' 'sagarun work --drain mail -- true'
}

@test "shoal backup shows the number of files as its progress" {
	for name in a{1..20}; do dcache incr "$name" >/dev/null; done
	shows_progress 'shoal: backup: [0-9]+ files' 'shoal backup backups'
}

# start_on_terminal COMMAND: runs a shell command in the background, with its output in `seen`.
start_on_terminal() {
	script -qefc "$1" seen </dev/null >/dev/null 3>&- &
	started $!
}

@test "raftctl import shows the number of keys as its progress" {
	start_raftd
	raftctl put key value
	raftctl export >line
	start_on_terminal 'until [ -e stop ]; do cat line; done | raftctl import'
	wait_for 60 grep -qsE 'raftctl: import: [0-9]+ keys' seen
	touch stop
}

@test "shoal doctor names the tool that it is waiting for" {
	start_raftd
	kill -STOP "$raftd"
	start_on_terminal 'shoal doctor'
	wait_for 60 grep -qs 'shoal: examining the stores: waiting for raftctl' seen
}
