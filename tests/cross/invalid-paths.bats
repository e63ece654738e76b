# Control characters in a store, path or address, such as the CR from a file with Windows line
# endings.  Every tool must refuse them before it creates a file or sends a request.
bats_require_minimum_version 1.5.0

setup() {
	mkdir "$BATS_TEST_TMPDIR/here" && cd "$BATS_TEST_TMPDIR/here" || exit
	cr=$'\r'
}

# refused TEXT COMMAND...: the command must exit with status 78, print TEXT, and create no file.
refused() {
	local text=$1
	shift
	run --separate-stderr "$@"
	[[ $status -eq 78 && -z $output && $stderr == *"$text"* && -z $(ls -A) ]] || {
		printf '%q ' "$@"
		echo ": $status '$output' '$stderr' $(ls -A)"
		return 1
	}
}

@test "a variable that ends in a carriage return is refused, and the error gives the cause" {
	local name command
	# shellcheck disable=SC2086 # the words of a command
	while read -r name command; do
		refused "$name ends in a carriage return: the file that it comes from has Windows" \
		    env "$name=$PWD/x$cr" $command
	done <<-'LINES'
	DLOCK_STORE dlock -n job true
	DLOCK_STORE dlock who job
	DLOCK_STORE dlock doctor
	EVLOG_STORE evlog append s -t a
	EVLOG_STORE evlog read s
	SAGARUN_STORE sagarun list
	RAFTD_STORE raftctl get a
	CHORDD_STORE chordctl get a
	SHOAL_KEY_FILE raftctl get a
	SHOAL_TOKEN_FILE raftctl get a
	SHOAL_KEY_FILE raftd --dev --listen unix:s
	STATE_DIRECTORY evlog append s -t a
	STATE_DIRECTORY env -u DLOCK_STORE dlock -n job true
	TMPDIR raftd --dev --listen unix:s
	SHOAL_LOG raftd --dev --listen unix:s
	LINES
}

@test "a path or address argument that ends in a carriage return is refused" {
	local command
	# shellcheck disable=SC2086 # the words of a command
	while read -r command; do
		refused "ends in a carriage return" $command"$cr"
	done <<-'LINES'
	evlog read s -s x
	evlog read s --store=file:x
	evlog init x
	evlog backup x
	dlock ls --store http://127.0.0.1:1
	dlock fence --token 5 x
	raftctl get a -s unix:x
	raftctl keygen x
	raftctl snapshot save x
	raftctl wal check x
	raftctl recover x
	raftctl member add 127.0.0.1:1
	chordctl leave 127.0.0.1:1
	chordctl ls -s http://127.0.0.1:1
	raftd --data x
	raftd --listen 127.0.0.1:0
	raftd --dev --listen unix:s --key-file x
	chordd --data x
	chordd --dev --listen 127.0.0.1:0 --join 127.0.0.1:1
	LINES
}

@test "the error for a newline, tab or DEL in a store variable identifies the character" {
	refused "DLOCK_STORE ends in a newline" env DLOCK_STORE="$PWD/x"$'\n' dlock job true
	refused "DLOCK_STORE has a control character in it (byte 2, 0x09)" \
	    env DLOCK_STORE=$'x\ty' dlock job true
	refused "(byte 1, 0x7f)" env EVLOG_STORE=$'\x7fx' evlog read s
}

@test "a store with a carriage return in its name is refused, but a file: URL can name it" {
	evlog init st
	cp -r st "st$cr"
	EVLOG_STORE=st$cr run --separate-stderr evlog read s
	[ "$status" -eq 78 ]
	[[ $stderr == *"ends in a carriage return"* ]]
	echo '{"type":"a"}' | evlog -s file:st%0D append -q s
	evlog -s file:st%0D export | evlog -s st import
	[ "$(evlog -s st read s | wc -l)" -eq 1 ]
}

@test "a world-writable directory causes a warning" {
	local command
	# shellcheck source=tests/lib/common.bash
	source "${BATS_TEST_DIRNAME:?}/../lib/common.bash"
	warned() { grep -qs "^[a-z]*: everybody on this machine can write '.*s'.*chmod o-w" err; }
	mkdir s
	evlog init s
	chmod 777 s
	# shellcheck disable=SC2086 # the words of a command
	while read -r command; do
		$command 2>err </dev/null || true
		warned
	done <<-'LINES'
	evlog -s s read --all
	sagarun -s s list
	env DLOCK_STORE=s dlock job true
	LINES
	# With the sticky bit, users cannot remove each other's files, so there is no warning.
	chmod 1777 s
	evlog -s s read --all 2>err
	[ ! -s err ]
	for command in raftd chordd; do
		mkdir -m 777 "$command-s"
		"$command" --data "$command-s" --listen 127.0.0.1:0 2>err 3>&- &
		wait_for 60 warned
		stop $!
	done
}
