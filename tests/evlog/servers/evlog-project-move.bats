# docs/evlog/moving.md: read models keep the effect of compacted events when their store moves.
bats_require_minimum_version 1.5.0

load ../../lib/common
load ../../lib/postgres

setup_file() { postgres_start; }
teardown_file() { postgres_stop; }

setup() {
	cd "$BATS_TEST_TMPDIR" || return
	export old=$PWD/first new EVLOG_STORE=$PWD/first
	new=$(postgres_store)
	echo 'create table sales (k text primary key, n bigint)' >sales.sql
	echo '{upsert: "sales", key: {k: "all"}, add: {n: .data}}' >sales.jq
	seq 100 | evlog append -q till-1 -t Sold
}

# from_page PATTERN: runs the matching commands of the procedure, with $into as the target.
from_page() {
	local commands page=$BATS_TEST_DIRNAME/../../../docs/evlog/moving.md
	commands=$(grep "^ *evlog $1" "$page") || return
	bash -e -o pipefail -c "${commands/sqlite:sales.db/\$1}" bash "${into-}"
}
copy_events() { from_page 'export.*--move'; }
switch_model() { from_page project; }
project() { evlog project sales -j sales.jq --into "$into" "$@"; }
total() { evlog query sales all | jq .n; }
sell() { evlog append -q till-1 -t Sold <<<"$1"; }
expire() { evlog retain 'till-*' --max-count 10 && evlog compact -q; }

move_there_and_back() {
	local expected=5050
	project "$@"
	for new in "$new" "$PWD/second"; do
		expire
		sell 1000 # The model has not applied this event when the store moves.
		copy_events
		EVLOG_STORE=$new
		run -78 project
		[[ $output == *--moved-from* ]]
		switch_model
		switch_model
		[ "$(total)" -eq $((expected + 1000)) ]
		sell 7
		project
		expected=$((expected + 1007))
		[ "$(total)" -eq $expected ]
		run -78 project -s "$old"
		old=$new
	done
	run -78 project --rebuild "$@"
}

@test "a model in SQLite stays correct when the store moves to PostgreSQL and back" {
	into=sqlite:sales.db move_there_and_back --schema sales.sql
}

@test "a model in files stays correct when the store moves to PostgreSQL and back" {
	into=file:sales move_there_and_back
}

@test "a model in PostgreSQL stays correct when the store moves to PostgreSQL and back" {
	into=$(postgres_store model) move_there_and_back --schema sales.sql
}

@test "--moved-from resumes a restored model even if its last applied event was compacted away" {
	into=file:sales
	project
	cp -a sales backup
	seq 10 | evlog append -q till-1 -t Sold
	project
	expire
	rm -r sales
	mv backup sales
	copy_events
	switch_model
	[ "$(EVLOG_STORE=$new total)" -eq 5105 ]
}

@test "--moved-from refuses a restored model that lacks compacted events" {
	into=file:sales
	project
	cp -a sales backup
	seq 11 | evlog append -q till-1 -t Sold
	project
	expire
	rm -r sales
	mv backup sales
	copy_events
	run -78 switch_model
}

@test "--moved-from switches projections that share an SQLite database one at a time" {
	into=sqlite:sales.db
	project --schema sales.sql
	evlog project twice -j sales.jq --into $into
	expire
	copy_events
	switch_model
	evlog project twice -j sales.jq --into $into -s "$new" --moved-from "$old"
	[ "$(EVLOG_STORE=$new total)" -eq 10100 ]
}

@test "--moved-from refuses an incomplete copy, an unrelated store and a missing model" {
	into=file:sales
	copy_events
	sell 1
	project
	run -78 switch_model
	[[ $output == *'does not match'* ]]
	seq 200 | evlog append -s other -q till-1 -t Sold
	new=other run -78 switch_model
	copy_events
	old=other run -78 switch_model
	old=$new run -64 switch_model
	into=file:typo run -78 switch_model
	run -64 project -s "$new" --moved-from "$old" --rebuild
	[ "$(total)" -eq 5051 ]
	expire
	run -78 switch_model
}

@test "a new projection refuses a compacted stream, also in a moved store" {
	expire
	copy_events
	for EVLOG_STORE in "$old" "$new"; do
		into=file:$(mktemp -d -p .)
		run -78 project
	done
}

@test "after a failed first run, a projection accepts a different target" {
	for EVLOG_STORE in "$old" "$new"; do
		sell 1
		into=sqlite:sales.db run ! project
		into=file:$(mktemp -d -p .) project
		into=file:typo run -78 project
	done
}

@test "--moved-from applies no event twice if the old store was compacted after the copy" {
	into=file:sales
	project
	seq 10 | evlog append -q till-1 -t Sold
	evlog retain 'till-*' --max-count 10
	copy_events
	evlog compact -q
	run -78 switch_model
}
