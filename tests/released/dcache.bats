# The previous release of dcache and the current one share servers and a state directory.

load ../lib/faults
load ../dcache/lib/dcache
load ../dcache/lib/nodes
load ../lib/released
load ../lib/released_stores

setup() {
	use_previous_release
	dcache_setup
}
teardown() {
	dcache_teardown
	end_nodes
}

old() { with_old dcache "$@"; }

@test "the previous release follows a store that was moved out of STATE_DIRECTORY" {
	unpack_case dcache-state-directory
	unset DCACHE_STORE
	export STATE_DIRECTORY=$PWD/service
	[ "$(old incr visits) $(dcache incr visits) $(old incr visits)" = '42 43 44' ]
	[ "$(dcache get visits)" = 44 ]
}

@test "values with non-ASCII keys are shared with the previous release, and counters continue" {
	start_nodes memcached 3 'hash=modula&timeout=5'
	export DCACHE_STORE=$nodes_store
	for key in clé{1..8}; do
		old set "$key" 1h first
		[ "$(dcache get "$key")" = first ]
		dcache set "$key" 1h second
		[ "$(old get "$key")" = second ]
		dcache del "$key"
		exits_with 1 old get "$key"
		[ "$(old incr "n-$key" 41) $(dcache incr "n-$key")" = '41 42' ]
	done
}
