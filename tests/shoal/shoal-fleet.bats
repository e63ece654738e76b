# The file of shoal fleet.  tests/packages/servers/fleet-join.bats joins hosts with it.
bats_require_minimum_version 1.5.0

load ../lib/common

setup() {
	cd "$BATS_TEST_TMPDIR" || return
	printf '%s\r\n' '# alerts' 'slack https://hooks.example/SECRET' >receivers
}

# bats test_tags=quick
@test "fleet new makes its output private, with the hosts, two new keys and the receivers" {
	(umask 022 && shoal fleet new a 10.0.0.2 '[fd00::3]' --receivers receivers >file)
	[ "$(stat -c %a file)" = 600 ]
	[ "$(sed -n 's/^host //p' file | xargs)" = 'a 10.0.0.2 fd00::3' ]
	grep -x 'receiver slack https://hooks.example/SECRET' file
	shoal fleet new a --receivers receivers >other
	[ "$(grep -ohE '[0-9a-f]{64}$' file other | sort -u | wc -l)" = 4 ]
}

@test "fleet new refuses a terminal, invalid hosts and invalid receivers" {
	local hosts
	needs script
	run -64 script -qec 'shoal fleet new a' /dev/null
	[[ $output == *secret* && ! $output =~ [0-9a-f]{64} ]]
	for hosts in '' 'a b' 'a A b' a:8500 "a'b" 'a b c d e f g h i' 'a --client'; do
		# shellcheck disable=SC2086 # The words are the arguments.
		run -64 shoal fleet new $hosts
	done
	echo 'slak https://hooks.example/SECRET' >>receivers
	run -65 shoal fleet new a --receivers receivers
	[[ $output == 'shoal: receivers: line 3: '* && $output != *SECRET* ]]
}

@test "fleet join refuses a truncated file without quoting it" {
	[ "$(id -u)" = 0 ] || skip 'by design: only root can join'
	shoal fleet new 127.0.0.1 --receivers receivers >file
	head -c 150 file >part
	run -65 shoal fleet join --dry-run <part
	[[ ! $output =~ [0-9a-f]{16} ]]
	head -n -1 file >part
	run -65 shoal fleet join --dry-run <part
	[[ $output == *incomplete* ]]
}

# bats test_tags=quick
@test "only root can join, show or retire" {
	local user=()
	[ "$(id -u)" != 0 ] || user=(setpriv --reuid=65534 --regid=65534 --clear-groups)
	shoal() { "${user[@]}" /proc/self/fd/5 "$@" 5<"$B/bin/shoal"; }
	run -77 shoal fleet join </dev/null
	run -77 shoal fleet show
	run -77 shoal fleet retire h3
	[[ $output == *"only root can run 'shoal fleet retire'" ]]
}
