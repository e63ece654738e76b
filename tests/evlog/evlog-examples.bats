# Runs the examples in evlog(1), in the man pages of its verbs and in evlog-format(5). The examples
# in shoal-cookbook(7) run in cookbook.bats, and those in evlog-recovery(7) in evlog-trouble.bats.

load lib/evlog
load ../lib/examples

setup() {
	evlog_setup
	pages=$BATS_TEST_DIRNAME/../..
}

@test "the examples in evlog(1) work as documented" {
	run_examples "$pages/man/evlog.1"
}

@test "the examples in evlog-admin(1) work as documented" {
	echo '"secret"' | evlog append -q user-7 -t Joined
	run_examples "$pages/man/evlog-admin.1"
	evlog restore --check shop.backup
	[ "$(evlog retain | jq -r .selector)" = 'log-*' ]
	run -1 grep -r secret s
}

@test "the examples in evlog-handle(1) work as documented" {
	echo '{"cents":500}' | evlog append -q account-7 -t Deposited
	run_examples "$pages/man/evlog-handle.1"
	run -13 evlog handle account-7 -e account.jq -i atm-2 -d cents:=300
	[ "$(evlog fold account-7 -e account.jq)" = 200 ]
}

@test "the pipelines of evlog-format(5) read a log without evlog" {
	printf '{"type":"Placed","data":{"a b":"c d"}}\n{"type":"Paid"}\n' |
	    evlog append order-42 -q 2>/dev/null
	fill user-7 1 3
	awk '/^\.Sh / { on = /EXAMPLES/ } on && /^cat /' "$pages/man/evlog-format.5" |
	    sed "s/\\\\-/-/g; s/\\\\(aq/'/g; s/\\\\(ha/^/g" >pipelines
	cd s
	[ "$(bash -c "$(sed -n 1p ../pipelines)" | awk '{ print $1, $2 }' | paste -sd ' ')" = \
	    "2 order-42 3 user-7" ]
	[ "$(bash -c "$(sed -n 2p ../pipelines)")" = 'Placed {"a b":"c d"}'$'\n''Paid -' ]
}
