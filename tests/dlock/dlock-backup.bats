# Tests the parts of dlock that backups rely on: the list of fence files, and the .floor file, which
# sets a minimum for new tokens.

load lib/dlock

setup() { dlock_setup; }
teardown() { dlock_teardown; }

# as_user COMMAND...: runs the command with a private state directory.  Root keeps its list of
# fences in /var/lib, so root runs the command as another user in a user namespace.
as_user() {
	local become=()
	[ "$EUID" != 0 ] || become=(unshare --map-user=1000 --map-group=1000)
	"${become[@]}" env -u STATE_DIRECTORY XDG_STATE_HOME="$PWD/state" "$@"
}

listed() { readlink state/shoal/fence/*.fence | sort; }

@test "a fence file is listed once in the state directory, and is unlisted after its deletion" {
	as_user true || skip "by design: user namespaces are not available"
	as_user dlock fence --token 1 a
	as_user dlock fence --token 2 ./a
	as_user dlock fence --token 1 b
	[ "$(listed)" = "$(realpath a b)" ]
	ln -s missing state/shoal/fence/mine
	rm b
	as_user dlock fence --token 1 c
	[ "$(listed)" = "$(realpath a c)" ]
	[ -L state/shoal/fence/mine ]
}

@test "a fence admits its command silently if the list of fences cannot be written" {
	as_user true || skip "by design: user namespaces are not available"
	touch state
	run -0 as_user dlock fence --token 1 a echo entered
	[ "$output" = entered ]
}

@test "a fence writes nothing to a service's STATE_DIRECTORY" {
	mkdir service
	STATE_DIRECTORY=$PWD/service dlock fence --token 1 a
	[ -z "$(ls -A service)" ]
}

@test "tokens of old and new locks exceed the minimum in the store's .floor file" {
	dlock old true
	echo 500 >locks/.floor
	[ "$(dlock old printenv DLOCK_TOKEN)" = 501 ]
	[ "$(dlock --shared new printenv DLOCK_TOKEN)" = 501 ]
	echo 7 >locks/.floor
	[ "$(dlock old printenv DLOCK_TOKEN)" = 502 ]
	echo seven >locks/.floor
	run ! dlock old touch ran
	[[ $output == *"'.floor' does not hold a number"* && ! -e ran ]]
}
