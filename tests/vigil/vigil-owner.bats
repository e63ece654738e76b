# Root's cron lines and tools on stores that belong to a user.
# shellcheck disable=SC2016 # the shell on the host expands them

load lib/host

setup() {
	host_setup
	local bin
	bin=$(dirname "$(command -v vigil)")
	install "$bin"/{evlog,sagarun,shoal,tally,span,breaker,ratelimit,bulkhead} \
	    "/proc/$host_pid/root/usr/local/bin"
	stores=(evlog sagarun vigil dlock tally span breaker ratelimit)
	as root install -d -m 700 /home/root
	as root install -d -m 755 /etc/shoal
	for tool in "${stores[@]}"; do
		echo "${tool^^}_STORE=/home/ann/$tool"
		as ann mkdir -m 700 "/home/ann/$tool"
	done >etc/shoal/env
	chmod 644 etc/shoal/env
}
teardown() {
	[ -z "${holder-}" ] || stop "$holder"
	host_teardown
}

files_of_root() { as root find /home/ann -mindepth 1 '(' -user 0 -o -group 0 ')'; }

use_all_tools() {
	as "$1" sh -ec 'cd; echo 1 | evlog append -q s -t T
		evlog consume c -- true
		echo "{\"saga\":\"s\",\"steps\":[{\"id\":\"a\",\"run\":\"true\"}]}" >s.json
		sagarun run s.json -q -i "of-$(id -u)"
		vigil run job 1h -- span run label -- dlock job tally time job_seconds -- \
		    breaker -N b -- ratelimit -N r 100/1s -- \
		    bulkhead -s /home/ann/breaker -N h -j 2 -- true
		vigil check --no-host'
}

@test "files that root creates in a user's stores belong to the user, who can keep using them" {
	use_all_tools root
	as root vigil run shoal-doctor 5m -- shoal doctor
	[ "$(files_of_root)" = '' ]
	use_all_tools ann
	[ "$(jobs_of ann)" = 'ann:job:ok root:job:ok root:shoal-doctor:ok' ]
	as root rm -r /home/ann/evlog/{ctl,lock,index,lost}
	as root shoal doctor
	[ "$(files_of_root)" = '' ]
	echo 2 | as ann evlog append -q s -t T
}

@test "files that root has left in a user's store keep working" {
	use_all_tools root
	as root sh -c 'chown -R 0:0 /home/ann/*/*; cd /home/ann/vigil/runs; mv 61001 0'
	use_all_tools root
	[ "$(jobs_of root)" = 'root:job:ok' ]
}

@test "vigil end by root does not end a user's run of a job with the same name" {
	as root vigil start long 1h
	as ann vigil start long 1h
	[ "$(mail_of root; mail_of ann)" = '' ]
	as root vigil end long
	[ "$(jobs_of ann)" = 'ann:long:running root:long:ok' ]
}

@test "root's maintenance commands never execute commands from a user's sagas" {
	local who='id -u >>/home/ann/who' wait='{"id":"w","wait":{"signal":"go"}}'
	define() { as ann tee "/home/ann/$1.json" <<<"{\"saga\":\"$1\",\"steps\":[$2]}"; }
	define inner '{"id":"a","run":"'"$who"'"}'
	define outer "$wait"',{"id":"a","run":"sagarun run inner.json -i inner"}'
	define crash '{"id":"a","run":"kill -9 $(cat pid) $$","check":"'"$who"'"}'
	as ann sh -c 'cd; sagarun run outer.json -i outer -w 0s; sagarun signal outer go
		sh -c "echo \$\$ >pid; exec sagarun run crash.json -i crash"; :' 3>&-
	run as root sagarun resume --due
	[ "$status" = 77 ]
	as root vigil check --no-host
	run as root shoal doctor
	as root test ! -e /home/ann/who
	[ "$(files_of_root)" = '' ]
	resumed() { as ann sh -c 'sagarun resume --due; [ "$(xargs <~/who)" = "61001 61001" ]'; }
	wait_for 60 resumed
}

@test "root does not follow links or block on a FIFO in a user's store" {
	as root evlog init -s /home/root/private
	before=$(as root ls -lR --full-time /home/root)
	as ann ln -s /home/root/private /home/ann/vigil/events
	run as root vigil check --no-host
	[[ $status != 0 && $output == *"'events' is a link"* ]]
	as ann ln -s /home/root/victim /home/ann/breaker/b.breaker
	run as root breaker -N b -- true
	[ "$(as root ls -lR --full-time /home/root)" = "$before" ]
	as ann sh -c 'cd ~/vigil; rm events; mkfifo table'
	as root timeout 100 vigil check --no-host
}

@test "root's check and sagarun resume exit with status 75 if a user keeps a store locked" {
	needs_clock
	use_all_tools ann
	as ann rm /home/ann/{sagarun,vigil/events}/ctl
	# F_OFD_SETLK with F_WRLCK on the whole file; a struct flock of 64 bits.
	perl -e 'for (@ARGV) { open my $f, "+<", $_ or die; push @open, $f;
	    my $lock = pack("ssx4qqix4", 1, 0, 0, 0, 0); fcntl($f, 37, $lock) or die }
	    $| = 1; print "held\n"; sleep 600' \
	    "/proc/$host_pid/root/home/ann"/{sagarun,vigil/events}/lock >held 3>&- &
	holder=$!
	wait_for 60 test -s held
	for command in 'vigil check' 'sagarun resume --due'; do
		# shellcheck disable=SC2086 # the words of the command
		ahead='+0 x100' run as root $command
		[[ $status == 75 && $output == *"gave up on the store '/home/ann/"* ]]
	done
}
