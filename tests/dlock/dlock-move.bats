# dlock export and dlock import between directories.  servers/dlock-postgres-store.bats moves locks
# to PostgreSQL and back.

load lib/dlock

setup() { dlock_setup; }
teardown() { dlock_teardown; }

once=--once=365d

# bats test_tags=quick
@test "export and import copy --once records and fencing tokens to another store" {
	local name last
	for name in plain 'a b/"c"'; do dlock $once "$name" touch ran; done
	rm ran
	run -3 dlock $once failed sh -c 'exit 3'
	echo 5000000000000000 >locks/.floor
	last=$(dlock other printenv DLOCK_TOKEN)
	dlock export >exported
	dlock import --store new <exported
	dlock import --store new <exported
	diff <(dlock jobs --json) <(dlock jobs --json --store new)
	export DLOCK_STORE=$PWD/new
	[ "$(dlock jobs --name plain --json | wc -l)" -eq 1 ]
	for name in plain 'a b/"c"'; do dlock $once "$name" touch ran; done
	run -78 dlock $once plain touch ran other
	run -3 dlock $once failed touch ran
	[ ! -e ran ]
	dlock $once --rerun-failed failed touch ran
	[ -e ran ]
	[ "$(dlock other printenv DLOCK_TOKEN)" -gt "$last" ]
}

@test "export finds a --once job even if its history file or lock file is missing" {
	dlock $once 'a b' true
	dlock $once plain true
	rm locks/*.runs locks/plain.lock
	dlock $once 'c d' true
	rm "$(grep -l '"c d"' locks/*.lock)"
	[ "$(dlock export | jq -r '.name // empty' | paste -sd ,)" = 'a b,c d,plain' ]
}

@test "import changes nothing if its input is incomplete or invalid" {
	local input
	dlock $once job true
	dlock export >exported
	for input in '' "$(head -n 1 exported)" '{"token":"18446744073709551615"}' \
	    $'{"name":"a,b","slots":"1","runs":""}\n{"token":"1"}' \
	    $'{"name":"a\\u0000b","slots":"1","runs":""}\n{"token":"1"}' \
	    $'{"name":"a","slots":"x","runs":""}\n{"token":"1"}' \
	    $'{"name":"a","slots":"1","runs":"text"}\n{"token":"1"}'; do
		run -65 dlock import --store new < <(printf %s "$input")
		[ ! -e new ]
	done
}

@test "export and import refuse a held lock, and export refuses a missing store" {
	run -66 dlock export
	dlock $once job true
	dlock export >exported
	hold job
	run -75 --separate-stderr dlock export
	[[ -z $output && $stderr == *'locks are held'* ]]
	run -75 dlock import <exported
	[[ $output == *"'job': the lock is held"* ]]
}

@test "export and import are treated as lock names, not verbs, if a command follows" {
	[ "$(dlock export printenv DLOCK_NAME)" = export ]
	[ "$(dlock import -c 'echo $DLOCK_NAME')" = import ]
}
