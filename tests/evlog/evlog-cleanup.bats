# Cleaning up keeps what is still needed, and leaves no copy of permanently deleted data.

load lib/evlog

setup() {
	evlog_setup
	export SAGARUN_STORE=$EVLOG_STORE DLOCK_STORE=$PWD/locks
	evlog init
}
teardown() { evlog_teardown; }

secret=user1@example.org

is_nowhere() { run -1 store_contains "$1"; }

# Prints the pid of a process that has exited.
dead_pid() { sh -c 'echo $$'; }

sum_model() {
	echo '{upsert: "a", key: {id: .subject}, add: {n: .data.n}}' >a.jq
	echo 'create table a(id primary key, n);' >a.sql
	fill s 1 5
}
into_db() { evlog project p -j a.jq --into sqlite:app.db --schema a.sql "$@"; }
into_files() { evlog project f -j a.jq --into file:m "$@"; }

# park NAME [OPTION...]: parks all events, with their data as the error output.
park() { exits_with 65 evlog consume "$1" --all "${@:2}" -- sh -c 'cat >&2; exit 65' 2>/dev/null; }

# --- project --rebuild ---

@test "a rebuild keeps tables that do not belong to the model" {
	local before
	foreign() {
		sqlite3 app.db '.schema users' 'select rowid, *, typeof(x) from users' \
		    'select * from pairs' 'select * from ids' 'select * from sqlite_sequence' \
		    "select * from texts('fox')" 'pragma integrity_check'
	}
	sum_model
	sqlite3 app.db "create table users(x, y as (x || 'y')); create index by_x on users(x);
	    insert into users(rowid, x) values(7, 1.5), (9, x'41'), (11, null);
	    create trigger refuse before insert on users begin select raise(abort, 'no'); end;
	    create table pairs(k primary key, v) without rowid; insert into pairs values('k', 'v');
	    create table ids(id integer primary key autoincrement);
	    insert into ids values(3), (8); delete from ids where id = 8;
	    create virtual table texts using fts5(t); insert into texts values('a fox'); vacuum"
	before=$(foreign)
	into_db --once
	run -0 --separate-stderr into_db --rebuild
	[ -z "$stderr" ]
	[ "$(foreign)" = "$before" ]
	[ "$(sqlite3 app.db 'select n from a')" = 15 ]
	[ -z "$(compgen -G '*.rebuild-*')" ]
	sqlite3 app.db 'create index mine on a(n)'
	cp app.db app.db.rebuild-20261224
	run -0 --separate-stderr into_db --rebuild
	[ "$(sqlite3 app.db '.indexes a' | grep -c mine)" = 1 ]
	[ "$(foreign)" = "$before" ]
	[ -f app.db.rebuild-20261224 ]
}

@test "a rebuild does not drop an obsolete table that evlog 0.1.0 created" {
	sum_model
	into_db --once
	sqlite3 app.db 'drop index "evlog_projection owns a"' # 0.1.0 recorded no owner.
	sed -i 's/"a"/"b"/' a.jq
	sed -i 's/table a/table b/' a.sql
	run -0 --separate-stderr into_db --rebuild
	[ "$(sqlite3 app.db 'select a.n, b.n from a, b')" = '15|15' ]
	[ "$(evlog query p s | jq .n)" = 15 ]
	run -78 evlog query p a/s
}

@test "a first rebuild refuses to delete rows that no projection has written" {
	sum_model
	echo 'create virtual table texts using fts5(x);' >>a.sql
	sqlite3 app.db '.read a.sql' "insert into a values('mine', 1)"
	run -78 into_db --rebuild
	[[ $output == *"would delete the rows of the table 'a'"* ]]
	[ "$(sqlite3 app.db 'select id from a')" = mine ]
	sqlite3 app.db 'delete from a'
	into_db --rebuild
	[ "$(sqlite3 app.db 'select n from a')" = 15 ]
}

@test "a rebuild drops a table that was removed from the schema" {
	sum_model
	echo 'create table "o""ld"(x); create table a(id primary key, n);' >a.sql
	into_db --once
	echo 'create table A(id primary key, n);' >a.sql
	run -0 --separate-stderr into_db --rebuild
	[ -z "$stderr" ]
	[ "$(sqlite3 app.db .tables | xargs)" = 'A evlog_projection' ]
}

@test "a rebuild refuses to delete a file that is not a row, but replaces a damaged row" {
	sum_model
	into_files
	mkdir m/notes m.rebuild-1
	echo '{}' >m.rebuild-1/x.json
	for file in README notes/todo.txt a/mine.json; do
		echo '{"mine":true}' >"m/$file"
		run -78 --separate-stderr into_files --rebuild
		[[ $stderr == *"would delete '"*"/m/$file'"* ]]
		rm "m/$file"
	done
	echo damaged >m/a/s.json
	into_files --rebuild
	[ "$(jq .n m/a/s.json)" = 15 ]
	[ "$(echo m.rebuild-*/*)" = m.rebuild-1/x.json ]
}

@test "a rebuild removes rows that the new model does not have" {
	sum_model
	sed -i 's/^/select(.data.n) | /' a.jq
	echo '{"n":1}' | evlog append -q 'ä%.x' -t T
	fill pretty 1 2
	fill gone 1 2
	into_files
	{ echo; jq . m/a/pretty.json; echo; } >row
	mv row m/a/pretty.json
	evlog rm -q --hard gone
	evlog compact -q
	into_files --rebuild
	[ ! -e m/a/gone.json ]
	{ echo; jq . m/a/pretty.json; echo; } >row
	mv row m/a/pretty.json
	sed -i 's/"a"/"b"/' a.jq
	into_files --rebuild
	[ "$(ls m)" = b ]
	[ "$(jq .n m/b/s.json)" = 15 ]
}

@test "a rebuild keeps the modes and owners of the model's directories" {
	local before
	sum_model
	into_files
	chmod 700 m
	chmod 2750 m/a
	[ "$(id -u)" != 0 ] || chown 1:2 m m/a
	before=$(stat -c '%a %u %g' m m/a)
	into_files --rebuild
	[ "$(stat -c '%a %u %g' m m/a)" = "$before" ]
}

# --- Data that compact keeps ---

# bats test_tags=quick
@test "compact keeps an expired event while a consumer has it parked" {
	fill s 1 5
	exits_with 65 evlog consume c s -n 1 -- sh -c '! grep -q e-3 || exit 65' 2>/dev/null
	evlog retain s --max-count 1
	run -0 --separate-stderr evlog compact -q
	[[ $stderr == *"2 events"*"parked"* ]]
	[ "$(numbers 's*')" = '3 4 5' ]
	[ "$(evlog compact --force --dry-run | tail -n 1 | jq .events)" = 2 ]
	evlog rm -q '$parked-c'
	evlog compact -q
	[ "$(numbers 's*')" = 5 ]
}

@test "a retention rule keeps the journals of an unfinished saga and its nested saga" {
	echo '{"saga":"c","steps":[{"id":"a","run":"true","undo":"touch refunded"}]}' >c.json
	echo '{"saga":"p","steps":[{"id":"pay","saga":"c.json"},{"id":"ok","wait":{"signal":"go"}},
	    {"id":"ship","run":"false"}]}' >p.json
	run sagarun run p.json -i p1 -w 0
	run -0 --separate-stderr evlog retain '*' --max-count 1
	run -0 --separate-stderr evlog compact
	[ "$(jq .events <<<"$output")" = 0 ]
	sagarun signal p1 go
	run -1 sagarun resume p1
	[ -f refunded ]
}

# --- Data that compact erases completely ---

@test "compact removes the snapshots of streams that lost events, and only those" {
	echo 'def init: {}; def evolve($e): $e.data;' >f.jq
	for stream in u v; do
		evlog append -q $stream -t T <<<"\"${secret/user/$stream}\""
		evlog fold $stream -e f.jq --snapshot-every 1
	done
	file=$(grep -l u1@ s/snap/*)
	cp "$file" "$file.tmp.$(dead_pid)"
	touch s/snap/notes
	evlog rm --hard -q u
	evlog compact -q
	is_nowhere u1@example.org
	[ "$(evlog snapshot ls | cut -f 1)" = v ]
	[ -f s/snap/notes ]
}

@test "rm --hard and compact also erase the ids of the commands handled for the stream" {
	echo 'def init: {}; def evolve($e): .;' >f.jq
	evlog handle u -e f.jq -i "signup-$secret" -- jq -c '{type: "T"}' </dev/null
	run -0 evlog rm --hard u
	[ "${#lines[@]}" -eq 1 ]
	evlog compact -q
	is_nowhere "$secret"
}

@test "compact erases a permanently deleted stream's error output from parked records" {
	evlog append -q v -t T <<<'"unrelated"'
	park c
	evlog append -q u -t T <<<"\"$secret\""
	evlog append -q v -t T <<<'"in the same batch"'
	park c
	echo 'if .subject == "u" then error(.data) else empty end' >p.jq
	evlog project p -j p.jq --into file:m --park 2>/dev/null
	evlog read '$parked-p' | grep -F "$secret"
	evlog export | evlog -s copy import -q
	evlog rm --hard -q u
	evlog compact -q
	is_nowhere "$secret"
	evlog verify --deep
	[ "$(evlog read '$parked-c' | jq -r '.data | "\(.reason) \(.stderr | test("unrelated"))"' |
	    xargs)" = 'exit 65 true exit 65 false exit 65 false' ]
	evlog export | evlog -s copy import -q
}

@test "compact erases a permanently deleted stream from the copies that repair saved in lost/" {
	evlog append -q u -t T <<<"\"$secret\""
	evlog append -q u -t T <<<"\"$secret damage\""
	fill v 1 3
	at=$(grep -abo damage "$(segment)" | cut -d: -f1)
	printf X | dd of="$(segment)" bs=1 seek="$at" conv=notrunc status=none
	run evlog repair
	grep -rF "$secret" s/lost
	evlog rm --hard -q u
	run -0 --separate-stderr evlog compact -q
	[ -z "$stderr" ]
	is_nowhere "$secret"
	grep -r '{"n":3}' s/lost

	echo "a fragment" >s/lost/0000000000000001-00000100.0
	evlog rm --hard -q v
	run -8 --separate-stderr evlog compact -q
	[[ $stderr == *"cannot erase 'lost/0000000000000001-00000100.0'"* ]]
}

@test "compact removes temporary files of a killed backup or repair, but not of a running backup" {
	evlog append -q u -t T <<<"\"$secret\""
	dead=s/shoal-backup.tmp.$(dead_pid)
	mkdir -p "$dead/log" "s/shoal-backup.tmp.$$/log" s/shoal-backup.tmp.mine outside
	ln "$(segment)" "$dead/log"
	cp "$(segment)" "$(segment).tmp.$(dead_pid)"
	touch outside/file
	ln -s "$PWD/outside" "$dead/link"
	ln -s "$PWD/outside" "s/shoal-backup.tmp.$(dead_pid)"
	evlog rm --hard -q u
	evlog compact -q
	is_nowhere "$secret"
	[ ! -e "$dead" ]
	ls -d "s/shoal-backup.tmp.$$/log" s/shoal-backup.tmp.mine outside/file
}

# Creates two streams, with the secret in "u", and a model of the last event of each stream.
copy_model() {
	echo 'select(.type == "T") | {upsert: "a", key: {id: .subject}, set: {n: .data}}' >a.jq
	echo 'create table a(id primary key, n);' >a.sql
	evlog append -q u -t T <<<"\"$secret\""
	evlog append -q v -t T <<<'"unrelated"'
}
into_store() { evlog project "$1" -j a.jq --into "sqlite:s/$1.db" --schema a.sql "${@:2}"; }

@test "a new or rebuilt model contains no data of a permanently deleted stream" {
	copy_model
	into_store old
	evlog project f -j a.jq --into file:s/m
	evlog rm --hard -q u
	evlog rm -q v
	# A follower keeps the database open, so SQLite does not empty the WAL by itself.
	evlog project old -j a.jq --into sqlite:s/old.db --schema a.sql --rebuild -f \
	    --status-fd 4 4>status 3>&- &
	started $!
	wait_for 60 grep -qs rebuilt status
	evlog project f -j a.jq --into file:s/m --rebuild
	into_store new
	echo .type >type.jq
	evlog project types u -j type.jq --into 'cmd:cat >types'
	[ "$(<types)" = '"evlog.deleted"' ]
	evlog compact -q
	is_nowhere "$secret"
	[ "$(evlog query new v | jq -r .n)" = unrelated ]
}

@test "a row that is deleted with its stream is erased from the database and its WAL" {
	copy_model
	sed -i 's/^/(select(.streamdeleted) | {delete: "a", key: {id: .subject}}), (/; s/$/)/' a.jq
	evlog project p -j a.jq --into sqlite:app.db --schema a.sql -f --status-fd 4 4>status 3>&- &
	started $!
	wait_for 60 grep -qs applied status
	grep -qaF "$secret" app.db*
	evlog rm --hard -q u
	wait_for 60 grep -q 'applied.*03"' status
	run -1 grep -laF "$secret" app.db*
}

@test "compact removes the long outputs of a permanently deleted saga" {
	saga() { sagarun run "$1" -i "$1" -- sagarun step a -- cat long; }
	{ echo "$secret"; seq 200000; } >long
	saga gone >/dev/null
	seq 200000 >long
	saga stays >/dev/null
	grep -qF "$secret" s/sagarun/gone:a.output
	echo "$secret" >s/sagarun/gone.context # A killed script leaves this file.
	evlog rm --hard -q saga-gone
	evlog compact -q
	is_nowhere "$secret"
	[ -s s/sagarun/stays:a.output ]
}

# --- Copies ---

@test "a replica that is updated by export and import can be compacted" {
	fill s 1 5
	fill gone 1 2
	evlog rm -q gone
	evlog export | evlog -s two import -q
	evlog -s two retain s --max-count 2
	evlog -s two compact -q
	fill s 6 6
	[ "$(evlog export | evlog -s two import | jq -c '[.count, .known]')" = '[1,8]' ]
	[ "$(numbers -s two 's*')" = '4 5 6' ]
}

@test "import exits 10 if it would leave a gap in the versions of a stream" {
	fill s 1 2
	evlog export >early
	evlog -s two import -q early
	fill s 3 6
	evlog retain s --max-count 2
	evlog compact -q
	evlog export s >late
	run -10 --separate-stderr evlog -s two import late
	[[ $stderr == *"stream 's' would have a gap: versions 2 to 3 are missing"* ]]
	evlog -s three import -q late
	run -10 evlog -s three import early
}
