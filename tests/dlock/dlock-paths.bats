# In a directory store, a name that begins with / or ./ locks that file as flock(1) does.
# shellcheck disable=SC2016 # for the inner shells
bats_require_minimum_version 1.5.0
load ../lib/common

setup() {
	cd "$BATS_TEST_TMPDIR" || exit
	export DLOCK_STORE=$PWD/locks
	mkfifo gate
}
teardown() { stop_started; }

# start_holder WORD...: runs a command under this lock program until open_gate, and sets $holder.
start_holder() {
	rm -f held
	"$@" sh -c 'touch held; exec cat gate' 3>&- &
	holder=$!
	started $holder
	wait_for 60 test -e held
}
open_gate() { : >gate; }
waits_in_flock() { grep -qE "> FLOCK +ADVISORY +[A-Z]+ +$1 " /proc/locks; }

@test "dlock and flock exclude each other on a file, a read-only file and a directory" {
	local path
	echo data | tee file >read-only
	chmod 444 read-only
	mkdir dir
	for path in ./new ./file "$PWD/file" ./read-only ./dir "$DLOCK_STORE"; do
		run -9 dlock "$path" flock -n -E 9 "$path" true
		run -9 dlock "$path" flock -s -n -E 9 "$path" true
		run -9 dlock -s "$path" flock -n -E 9 "$path" true
		run -9 dlock --holders 2 "$path" flock -n -E 9 "$path" true
		dlock -s "$path" flock -s -n "$path" true
		run -75 flock "$path" dlock -n "$path" true
		run -75 flock "$path" dlock -s -w 0.01 "$path" true
		run -75 flock -s "$path" dlock -n "$path" true
		flock -s "$path" dlock -s -n "$path" true
	done
	[[ $(cat file read-only) == $'data\ndata' && -f new && ! -s new && -z $(ls -A dir) ]]
}

@test "dlock waits in the kernel for a file that flock holds" {
	local options waiter
	for options in -x --fair '-w 1h' '--holders 2'; do
		start_holder flock file
		# shellcheck disable=SC2086 # An option may have an argument.
		dlock $options ./file touch ran 3>&- &
		waiter=$!
		started $waiter
		wait_for 60 waits_in_flock $waiter
		[ ! -e ran ]
		open_gate
		wait $waiter
		rm ran
	done
}

@test "concurrent calls of dlock and flock lose no update" {
	local words pids=()
	echo 0 >count
	for words in 'flock file' 'dlock ./file' "dlock --fair $PWD/file" 'dlock --fair ./file' \
	    'dlock --store other ./file'; do
		# shellcheck disable=SC2086 # The command has several words.
		seq 20 | xargs -I{} $words sh -c 'n=$(cat count); echo $((n + 1)) >count' 3>&- &
		pids+=($!)
	done
	wait "${pids[@]}"
	[ "$(<count)" = 100 ]
}

@test "all spellings of a path are one lock, and the same spelling elsewhere is another" {
	mkdir dir
	ln -s file link
	start_holder dlock ./file
	ln file hard
	for path in "$PWD/file" ./dir/../file ./link ./hard; do run -75 dlock -n "$path" true; done
	dlock who "$PWD/link" | grep -q holds
	(cd dir && dlock -n ./file true)
	open_gate
	wait "$holder"
	dlock ./file sh -ec 'cd dir; dlock assert; dlock -n "$0/link" true' "$PWD"
}

@test "a script can lock itself" {
	cat >job <<-'END'
		#!/bin/sh
		dlock assert "$0" || exec dlock -n "$0" "$0"
		flock -n "$0" true || echo locked
	END
	chmod +x job
	cp job copy
	[ "$(./job)" = locked ]
	cmp job copy
}

@test "no other name is a path, and queries create no file" {
	mkdir dir
	(cd dir && dlock ../file flock -n ../file true)
	dlock dir/file flock -n dir/file true
	dlock file flock -n file true
	run -1 dlock who ./missing
	[ ! -e missing ]
	run -73 dlock ./missing/file touch ran
	[[ $output == *'locks that file'* && ! -e ran ]]
}

@test "a background process keeps the file locked, except with --close" {
	dlock --close ./closed sh -c 'sleep 1000 & echo $! >pid' >/dev/null 2>&1 3>&-
	started "$(<pid)"
	flock -w 60 closed true
	dlock ./file sh -c 'cat gate &' >/dev/null 2>&1 3>&-
	run -1 flock -n file true
	open_gate
	flock -w 60 file true
}

@test "hold and release lock and unlock the file" {
	sh -ec 'eval "$(dlock hold --pid $$ ./file)"
	    if flock -n file true; then exit 1; fi
	    dlock release ./file
	    flock -w 60 file true' 3>&-
}

@test "release --force frees the file under any spelling" {
	start_holder dlock ./file
	dlock release --force "$PWD/file" --why test
	exits_with 70 wait "$holder"
	flock -w 60 file true
}

@test "16 files can be locked together" {
	run -9 dlock "$(seq -f ./%g -s , 16)" flock -n -E 9 9 true
}

@test "tokens rise and --once records stay when a symbolic link in the path changes" {
	local target token last=0
	mkdir a b
	for target in a b a; do
		ln -sfn $target current
		token=$(dlock ./current/file printenv DLOCK_TOKEN)
		[ "$token" -gt "$last" ]
		last=$token
		dlock --once=365d ./current/file sh -c 'echo >>runs'
	done
	[ "$(wc -l <runs)" = 1 ]
}

@test "a list takes each file once, however it is spelled" {
	ln -s a.lock symbolic
	dlock -n "./a.lock,$PWD/a.lock,./symbolic,plain" true
	ln a.lock hard
	run -9 dlock -n ./a.lock,./hard flock -n -E 9 a.lock true
}

@test "lists take their files in one order, however they are spelled" {
	start_holder flock a.lock
	dlock "./b.lock,$PWD/a.lock" true 3>&- &
	started $!
	wait_for 60 waits_in_flock $!
	flock -n b.lock true
	open_gate
	wait $!
}
