# Tests stores that several users can write. A user must not be able to plant a link that makes
# evlog access another user's files.
load lib/evlog

setup() { evlog_setup; }
teardown() {
	evlog_teardown
	[ -z "${open-}" ] || rm -r "$open"
}

# Creates and uses a store, then prints the relative path of each of its files and directories.
parts() {
	evlog init --shared --segment-size 16K s
	fill a 1 400
	fill b 1 4
	evlog consume reader a -- true
	echo 'def init: 0; def evolve($e): $e.data.n;' >n.jq
	evlog fold a -e n.jq --snapshot-every 10 >/dev/null
	(cd s && find . -mindepth 1 -printf '%P\n' | sort)
}

# use: runs the common verbs on the store, and only checks that none of them hangs.
use() {
	local words
	for words in 'append a -t T' 'read --all' 'consume reader a -- true' 'cursor ls' 'stat' \
	    'fold a -e n.jq' 'verify --deep' 'reindex' 'repair' 'backup copy'; do
		# shellcheck disable=SC2086 # The arguments must be split into words.
		timeout -k 5 300 evlog $words <<<'{"n":1}' >>out 2>&1 || [ $? -ne 124 ]
	done
}

# state PATH: prints the modes, sizes, times and checksum that would reveal a change to PATH.
state() { find "$1" -printf '%P %m %s %T@\n' | sort && { [ ! -f "$1" ] || b2sum "$1"; }; }

@test "symlinks inside a store are never followed, and their targets stay unchanged" {
	parts >names
	cp -a s whole
	mkdir outside
	while read -r name; do
		rm -rf s outside/* copy
		cp -a whole s
		cp -a "s/$name" outside/it # a cursor has two hard links
		rm -r "s/${name:?}"
		ln -s "$PWD/outside/it" "s/$name"
		touch -d 2000-01-01 outside/it
		state outside/it >before
		use 3>&-
		state outside/it | diff before - || {
			echo "of $name"
			return 1
		}
	done <names
	[ "$(wc -l <names)" -ge 12 ]
}

@test "a symlink in a store exits 78 with its name and advice" {
	fill a 1 4
	mv s/log elsewhere
	ln -s ../elsewhere s/log
	run -78 --separate-stderr evlog read a
	[[ $stderr == "evlog: "*"'log' is a link"*"replace it with its target"* ]]
	rm s/log
	mv elsewhere s/log
	[ "$(numbers a)" = '1 2 3 4' ]
	# The path to the store itself may be a symlink, because the user chose that path.
	ln -s s way
	evlog -s way append a -q -t T <<<'{"n":5}'
	[ "$(numbers a)" = '1 2 3 4 5' ]
}

@test "backup follows a symlinked log directory only if other users cannot write to its parent" {
	fill a 1 4
	mkdir -m 700 disk copy
	ln -s ../disk copy/log
	evlog backup copy
	fill a 5 6
	evlog backup copy
	[ -n "$(ls disk)" ]
	evlog -s back restore copy
	[ "$(evlog -s back read a -o data | digits)" = '1 2 3 4 5 6' ]
	chmod 777 copy
	run -78 --separate-stderr evlog backup copy
	[[ $stderr == *"'log' is a link"* ]]
	run -78 evlog -s again restore copy
}

@test "a FIFO in place of a file blocks no command" {
	parts >names
	cp -a s whole
	while read -r name; do
		[ -f "whole/$name" ] || continue
		rm -rf s copy
		cp -a whole s
		rm "s/$name"
		mkfifo "s/$name"
		use 3>&-
	done <names
}

@test "a member of the store's group cannot access another member's files" {
	[ "$(id -u)" -eq 0 ] || skip 'by design: only root can be two users'
	open=$(mktemp -d /tmp/shoal-shared.XXXXXX) # accessible to other users
	chmod 755 "$open"
	export EVLOG_STORE=$open/s
	evlog init --shared "$EVLOG_STORE"
	chgrp -R 65534 "$EVLOG_STORE"
	fill a 1 4
	chgrp -R 65534 "$EVLOG_STORE"
	(umask 077 && mkdir own && seq 2000 >own/secret)
	own=$PWD/own
	state own >before
	for name in ctl lock FORMAT log/0000000000000004.evl index/active cursors/x poisoned; do
		setpriv --reuid 65534 --regid 65534 --clear-groups sh -c '
			cd "$0" && mkdir -p "$(dirname "$1")" && ln -sb -S .was "$2" "$1"' \
		    "$EVLOG_STORE" "$name" "$own/secret"
		evlog append a -t T <<<1 >>out 2>&1 || true
		evlog repair >>out 2>&1 || true
		evlog consume x a -- true >>out 2>&1 || true
		state own | diff before -
		! grep -rqx 1234 "$EVLOG_STORE" || false
		rm -f "$EVLOG_STORE/$name"
		[ ! -e "$EVLOG_STORE/$name.was" ] ||
		    mv "$EVLOG_STORE/$name.was" "$EVLOG_STORE/$name"
	done
}

@test "init --shared gives the store to the group of an existing directory" {
	local alice=(setpriv --reuid 60001 --regid 60001 --groups 60000)
	local bob=(setpriv --reuid 60002 --regid 60002 --groups 60000)
	"${alice[@]}" true || skip 'by design: only root can act as two users'
	open=$(mktemp -d -p /tmp)
	chmod 755 "$open"
	cp "$(type -P evlog)" "$open"
	cd "$open"
	install -d -o 60001 -g 60000 -m 775 own
	"${alice[@]}" ./evlog init --shared own
	echo 1 | "${bob[@]}" ./evlog -s own append a -t T
	[ -z "$(find own ! -gid 60000)" ]
	install -d -g 60000 -m 775 other
	run -77 "${alice[@]}" ./evlog init --shared other
	[[ $output == *'chmod g+s'* && -z $(ls other) ]]
	chmod g+s other
	"${alice[@]}" ./evlog init --shared other
	echo 1 | "${bob[@]}" ./evlog -s other append a -t T
}

@test "init --shared leaves an existing private store unchanged" {
	evlog init s
	run ! evlog init --shared s
	[ "$(stat -c %a s)" = 700 ]
}
