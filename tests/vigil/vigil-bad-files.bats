# Nothing that a user puts into the store stops root's check, or hides the jobs of others from it.

load lib/host

store=/var/lib/shoal/vigil
runs=$store/runs

setup() { vigil_setup; }
teardown() {
	[ -z "${pid-}" ] || stop "$pid"
	host_teardown
}

shared_host() {
	host_setup
	as root vigil setup --no-cron
	as bob vigil ping own
}

# as_bob SCRIPT: runs the script in bob's directory of runs.
as_bob() { as bob bash -ec "cd $runs/61002; $1"; }

# others_are_reported: checks that root's check reports new failures of root and ann.  Its only
# other output may be the warning about invalid run files, which is stored in $note.
others_are_reported() {
	local user
	for user in root ann; do as $user vigil run "of-$user" -- false || :; done
	mail_of root >mail
	note=$(sed -n 's/^db1: run files: //p' mail)
	diff <(sed '/^db1: run files: /d; s/ of root on / on /' mail) \
	    <(printf 'of-%s on db1 failed: exit 1 at TIME\n' ann root)
	[ "$(mail_of root)" = '' ]
}

@test "check reports links, FIFOs and invalid files in runs/ in a single alert" {
	local own
	vigil run a -- true
	own=store/runs/$(id -u)
	echo secret >secret
	ln -s "$PWD/secret" "$own/link"
	mkfifo "$own/fifo"
	echo '{"job":"../x","begin":"2026-12-24T00:00:00Z"}' >"$own/bad"
	truncate -s 1G "$own/large"
	ln secret "$own/hard"
	echo '{"job":"b","begin":"2026-12-24T00:00:00Z"}' >"$own/a name"
	ln -s / store/runs/12345
	run -0 --separate-stderr vigil check --no-host
	[[ $output == *': run files: 7 problems, such as runs/12345: '* ]]
	[[ ${#lines[@]} = 1 && -z $stderr ]]
	[ "$(<secret)" = secret ]
	[ "$(ls -A "$own")" = '' ]
	[ "$(vigil log | wc -l)" -eq 1 ]
	exits_with 1 sh -c 'evlog -s store/events read --all | grep secret'
	mkfifo "$own/fifo"
	[ "$(check 2>&1)" = '' ]
	[ "$(check 2>&1)" = '' ]
	needs_faketime
	[[ $(later +61m vigil check --no-host) == *': run files: '*'resolved at '* ]]
}

@test "an invalid directory name in runs/ is not attributed to any user" {
	shared_host
	as_bob 'cp -a . ../061002; cp -a . ../+61002; cp -a . "../61002 "; cp -a . ../61001.spare-1
		mkdir ../4294967295 ../99999999999999999999 ../$'\''\e[2J\n'\'''
	others_are_reported
	[ "$note" = '' ]
	[ "$(as root vigil log own | wc -l)" = 1 ]
}

@test "a user cannot hide runs by taking the name of another user's directory" {
	local take
	shared_host
	for take in 'mkdir' 'mkdir -m 777' 'mkdir -m 0' 'touch' 'mkfifo' 'ln -s 61002' 'ln -s /'; do
		as root sh -c "rm -rf $runs/0 $runs/61001 $store/events $store/table"
		as_bob "cd ..; $take 0; $take 61001"
		as ann vigil ping earlier
		others_are_reported
		[[ $note == '2 problems, such as runs/'*'moved aside' ]]
		[ "$(jobs_of ann)" = 'ann:earlier:ok ann:of-ann:FAILED' ]
	done
}

@test "directories, sockets, invalid records and wrong permissions do not stop a check" {
	shared_host
	as_bob 'run=$(echo *)
		mkdir -p empty full/below .claim/below .claim-expired/below
		perl -MSocket -e "socket(S, AF_UNIX, SOCK_STREAM, 0); bind(S, sockaddr_un(q(sock)))"
		touch $'\''\e[2J\n\xff'\'' "$(printf %0255d 0)"
		head -n 1 $run | sed "s/}/,\"open\":true}/" >same
		cp $run same.begin
		{ head -n 1 $run; printf "{\"end\":\"2026-01-01T00:00:00Z\",\"status\":0,"
		  printf "\"problems\":[\n]}\n"; } >lines
		echo "{\"order\":\"forget\",\"host\":\"db1\",\"at\":\"2026-01-01T00:00:00Z\"}" >host
		echo "{\"order\":\"mute\",\"job\":\"of-root\",\"user\":\"root\",
		    \"at\":\"2026-01-01T00:00:00Z\",\"until\":\"2199-01-01T00:00:00Z\"}" |
		    tr -d "\n\t" >mute
		echo >>mute
		chmod 777 .'
	others_are_reported
	[[ $note == *' problems, such as runs/61002/'* && $note != *[^\ -~]* ]]
	[ "$(as root ls -A $runs/61002)" = same ]
	as_bob 'chmod 0 .'
	run -1 as bob sh -c 'umask 777; vigil run after -- false'
	[ "$(mail_of root)" = 'after on db1 failed: exit 1 at TIME' ]
}

@test "a very large number of files and directories does not stop a check" {
	shared_host
	as_bob 'seq -f junk%.0f 12000 | xargs mkfifo; cd ..; seq 100000 112000 | xargs mkdir 61001'
	others_are_reported
	[[ $note == *' problems, such as '* ]]
	[ "$(as root ls $runs | grep -c '^[0-9]*$')" = 3 ]
}

@test "one check reads a limited amount of a user's files" {
	shared_host
	as_bob 'for i in {1..200}; do echo >big$i; truncate -s 450k big$i; done'
	as root vigil check --no-host
	[ "$(as root ls $runs/61002 | wc -l)" -gt 0 ]
	others_are_reported
	[ "$(as root ls $runs/61002)" = '' ]
}

@test "a user's file locks and leases do not block a check" {
	shared_host
	[ "$(mail_of root)" = '' ]
	as bob vigil ping leased
	cat >hold <<-'END'
	use Fcntl qw(:flock :DEFAULT);
	$SIG{IO} = "IGNORE";
	for (@ARGV) {
		open(my $file, "<", $_) or die "$_: $!";
		push(@open, $file);
		flock($file, LOCK_EX) or die;
		my $lock = pack("s s x4 q q i x4", F_RDLCK, 0, 0, 0, 0);
		fcntl($file, F_SETLK, $lock) or die;
		-d $file or fcntl($file, 1024, F_WRLCK) or die "F_SETLEASE: $!";
	}
	syswrite(STDOUT, "$$\n");
	sleep while 1;
	END
	as_bob "exec perl - .. . * $store/users $store/users/61002" <hold >held 3>&- &
	wait_for 60 test -s held
	pid=$(<held)
	others_are_reported
	[ "$note" = '' ]
	stop "$pid"
	[ "$(mail_of root)" = '' ]
	[ "$(jobs_of bob)" = 'bob:leased:ok bob:own:ok' ]
}

@test "a run file that check cannot remove is recorded only once" {
	shared_host
	as root sh -ec "mount --bind $runs/61002 $runs/61002; mount -o remount,ro,bind $runs/61002"
	others_are_reported
	[[ $note == runs/61002/*'cannot remove it: Read-only file system' ]]
	[ "$(as root vigil log own | wc -l)" = 1 ]
	as root sh -ec "umount $runs/61002; rm -r $store/events $store/table $store/users/61002
		mkdir $store/users/61002"
	run -1 as ann vigil run other -- false
	[[ $(as root sh -c 'umask 077; vigil check --no-host; vigil check --no-host') == \
	    *'run files: users: write the view of user 61002'* ]]
	[ "$(jobs_of ann)" = ann:other:FAILED ]
}

@test "a user who reuses another user's run id can neither hide nor replace that run" {
	local id
	shared_host
	as ann vigil start lost
	[ "$(mail_of root)" = '' ]
	id=$(as ann ls $runs/61001)
	as bob vigil start lost
	as_bob "mv * $id"
	as ann rm "$runs/61001/$id"
	[[ $(mail_of root) == 'lost of ann on db1 failed: killed, end unknown'* ]]
	[ "$(jobs_of root)" = 'ann:lost:FAILED bob:lost:running bob:own:ok' ]
}

@test "a forged .claim file affects only the jobs of the user who wrote it" {
	shared_host
	as root vigil run of-root -- true
	[ "$(mail_of root)" = '' ]
	as ann vigil run of-ann -- true
	mail_of bob
	as_bob 'sed -i "1s/.*/held 1 2 \//; s/\"bob\"/\"root\"/; s/\"own\"/\"of-root\"/
		s/\"running\":\[/&{\"id\":\"..\/ x\",\"begin\":1}/" .claim
		at="\"at\":\"2026-01-01T00:00:00Z\""
		echo "H JobForgotten x {\"host\":\"db1\",\"order\":\"forget\",$at}" >>.claim
		head -c 10000 /dev/urandom >>.claim'
	others_are_reported
	[[ $(jobs_of root) == 'ann:of-ann:FAILED bob:of-root:'*' root:of-root:FAILED' ]]
}
