# After `rm --hard`, no reader gets the stream's data, even before compaction.
# bats file_tags=quick
load lib/evlog

setup() {
	evlog_setup
	evlog append -q user-1 -t T -d name=secret
	evlog append -q user-2 -t T -d name=public
	evlog append -q user-1 -t T -d name=secret
}
teardown() { evlog_teardown; }

prints_only_public() {
	run -0 evlog "$@"
	[[ $output == *public* && $output != *secret* ]]
}

no_reader_gets_erased_data() {
	prints_only_public read --all
	prints_only_public read 'user-*'
	prints_only_public read 'user-*' -r
	prints_only_public tail 'user-*'
	prints_only_public tail --all --after 0
	prints_only_public export
	prints_only_public export --move
	prints_only_public next new 'user-*' -n 9
	prints_only_public consume "new-$RANDOM" 'user-*' -- cat
	[[ $output == *'"streamdeleted":"hard"'* ]]
	run -1 evlog get 1
	[[ $output != *secret* ]]
}

@test "no reader gets erased events" {
	evlog rm -q --hard user-1
	no_reader_gets_erased_data
	store_contains secret
}

@test "compaction erases a stream although a consumer and a projection have not read it" {
	run evlog consume late 'user-*' -- false
	echo empty >p.jq
	run evlog project typo -j p.jq --into file:no/dir
	[ "$(evlog cursor ls | wc -l)" -eq 2 ]
	evlog rm -q --hard user-1
	evlog compact
	run ! store_contains secret
	prints_only_public consume late 'user-*' -- cat
}

@test "the parked record of another stream in the batch does not quote erased data" {
	run -65 evlog consume c 'user-*' -n 9 -- sh -c 'cat >&2; exit 65'
	evlog rm -q --hard user-1
	prints_only_public export
}

@test "no reader gets erased events that are far from their deletion" {
	fill other 1 70000 10000
	evlog rm -q --hard user-1
	fill last 1 10
	evlog read --all -r >backward
	run -1 grep secret backward
	[ "$(lines_in backward)" -eq 70012 ]
	prints_only_public read --all -n 1
	prints_only_public read 'user-*'
}

@test "an imported deletion erases the copy at once" {
	evlog export >before
	evlog rm -q --hard user-1
	evlog export >after
	remove_store
	evlog import -q before after
	no_reader_gets_erased_data
}

@test "an import continues once a copy that was behind has erased the stream too" {
	evlog export | evlog import -q -s "$PWD/copy"
	evlog append -q user-1 -t T -d name=secret
	evlog rm -q --hard user-1
	evlog export >after
	run -10 evlog import -s "$PWD/copy" after
	evlog rm -q -s "$PWD/copy" --hard user-1
	evlog import -s "$PWD/copy" after
}

@test "a restored backup and a rebuilt index hide erased events" {
	if on_postgres; then skip 'by design: only a directory has backups and an index'; fi
	evlog rm -q --hard user-1
	evlog backup -q backup
	remove_store
	evlog restore backup
	no_reader_gets_erased_data
	evlog reindex
	no_reader_gets_erased_data
}

@test "a projection that is behind skips erased events" {
	echo 'select(.data.name) | {upsert: "t", key: {name: .data.name}}' >names.jq
	evlog project names 'late-*' -j names.jq --into file:model
	evlog append -q late-1 -t T -d name=secret
	evlog append -q late-2 -t T -d name=public
	evlog rm -q --hard late-1
	evlog project names 'late-*' -j names.jq --into file:model
	evlog query names public
	run -1 evlog query names secret
}

@test "records of parked events and snapshots do not show erased data" {
	run evlog consume c 'user-*' -n 1 -- sh -c 'cat >&2; exit 65'
	echo 'def init: 0; def evolve($e): $e.data;' >last.jq
	evlog fold user-1 -e last.jq --snapshot-every 1
	evlog snapshot ls user-1
	evlog rm -q --hard user-1
	run -1 evlog snapshot ls user-1
	prints_only_public read '$parked-c'
	prints_only_public export
	run evlog consume c 'user-*' --parked -- cat
	[[ $output == *public* && $output != *secret* ]]
}
