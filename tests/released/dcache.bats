# Released and current dcache share a state directory and servers.

load ../lib/faults
load ../dcache/lib/dcache
load ../dcache/lib/nodes
load ../lib/released

setup() { dcache_setup; }
teardown() {
	dcache_teardown
	end_nodes
}

old() { with_old dcache "$@"; }

shares_state_directory() {
	local -x STATE_DIRECTORY=$PWD/upgraded
	unset DCACHE_STORE
	old incr visits 41
	old run 1h --tag t -- echo answer
	[ "$(dcache incr visits)" = 42 ]
	[ "$(old incr visits)" = 43 ]
	dcache why -- echo answer
	dcache forget --tag t
	exits_with 1 old why -- echo answer
	# Here the current program runs first, and creates its subdirectory.
	STATE_DIRECTORY=$PWD/mixed
	dcache set both 0 new
	old set both 0 old
	old incr visits 41
	[ "$(dcache get both)" = old ]
	[ "$(dcache incr visits)" = 42 ]
	[ "$(old get visits)" = 42 ]
	dcache del both
	exits_with 1 dcache get both
}

@test "a release's values, counters and cached results in STATE_DIRECTORY are still found" {
	each_old shares_state_directory dcache
}

finds_unsorted_variables() {
	local -x a=1 b=2
	old run 1h --key k --env b --env a -- echo old
	[ "$(dcache run 1h --key k --env b --env a -- echo new)" = old ]
	dcache forget --key k --env b --env a
	exits_with 1 old why --key k --env b --env a
}

@test "dcache finds a result that a released version cached with unsorted --env options" {
	each_old finds_unsorted_variables dcache
}

shares_non_ascii_keys() {
	local key servers
	needs memccat
	start_nodes memcached 3 'hash=modula&timeout=5'
	export DCACHE_STORE=$nodes_store
	servers=${nodes_store#*//}
	servers=--servers=${servers%%\?*}
	for key in clé1 clé2 clé3 clé4; do
		old set $key 1h first
		[ "$(dcache get $key)" = first ]
		dcache set $key 1h second
		[ "$(old get $key) $(memccat "$servers" $key)" = 'second second' ]
		printf third >$key
		memccp "$servers" $key
		[ "$(dcache get $key)" = third ]
		dcache set $key 1h fourth
		old set $key 1h fifth
		[ "$(dcache get $key)" = fifth ]
		old del $key
		exits_with 1 dcache get $key
		[ "$(dcache incr $key) $(old incr $key) $(dcache incr $key)" = '1 2 3' ]
		[ "$(memccat "$servers" $key)" = 3 ]
		dcache del $key
		exits_with 1 old get $key
		exits_with 1 memccat "$servers" $key
	done
	old run 1h --key large -- seq 300000 >/dev/null
	dcache run 1h --key large -- false | cmp - <(seq 300000)
	dcache run 0 --key large -- seq 300001 >/dev/null
	old run 1h --key large -- false | cmp - <(seq 300001)
	end_nodes
}

@test "non-ASCII keys are shared with a release and with libmemcached" {
	each_old shares_non_ascii_keys dcache
}

@test "--git has the key of 0.4.0 unless a submodule or a link adds to it" {
	needs git
	use_release f3ce62b
	dcache_isolate_git
	git init -q one && cd one
	mkdir app
	echo ignored >.gitignore
	echo 1 | tee app/tracked app/untracked ignored ':!app' >../outside
	git add app/tracked
	ln -s tracked app/link
	ln -s ../ignored ../dist ../missing ../../outside app
	git init -q app/nested && echo 1 >app/nested/file
	old run 1h --git app --git ':!app' --output dist -- sh -c 'echo >>../ran; : >dist'
	dcache run 1h --git app --git ':!app' --output dist -- sh -c 'echo >>../ran; : >dist'
	cd ..
	runs 1
}
