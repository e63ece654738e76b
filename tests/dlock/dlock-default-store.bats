# The default store of dlock and bulkhead in a service that has a STATE_DIRECTORY.
bats_require_minimum_version 1.5.0

setup() {
	cd "$BATS_TEST_TMPDIR" || exit
	unset DLOCK_STORE
	export HOME=$PWD/home STATE_DIRECTORY=$PWD/one
	mkdir home one two
	own=$HOME/.local/state/shoal/dlock
	# Root would use the machine's /var/lib/shoal, and can write to every directory.
	as=()
	[ "$EUID" != 0 ] || as=(unshare --map-user=1000 --map-group=1000)
	"${as[@]}" true || skip 'needs user namespaces'
}
teardown() { chmod -R u+w home; }

token() { "${as[@]}" dlock "$1" printenv DLOCK_TOKEN; }

@test "two services of one user exclude each other" {
	echo 'not a lock of dlock' >one/yarn.lock
	run -75 "${as[@]}" dlock --no-export db env STATE_DIRECTORY="$PWD/two" \
	    dlock --no-reenter -n db true
	"${as[@]}" bulkhead -N disk -j 1 -- true
	[[ -e $own/db.lock && -e $own/disk.lock && $(ls -A one) == yarn.lock && -z $(ls -A two) ]]
}

@test "the default store is created silently, and read-only verbs do not create it" {
	"${as[@]}" dlock ls
	run -1 "${as[@]}" dlock who job
	[ -z "$(find home one -mindepth 1)" ]
	run -0 "${as[@]}" dlock job true
	[ -z "$output" ]
}

@test "a STATE_DIRECTORY that holds locks keeps them, with their tokens and records" {
	dlock --store one --once=365d job true
	"${as[@]}" dlock --once=365d job true
	[ "$(token job)" = 2 ]
	rm one/job.lock
	[ "$(token job)" = 3 ]
	[ -z "$(ls -A home)" ]
}

@test "tokens rise when the user's directory becomes read-only, and then writable again" {
	local first second
	first=$(token job)
	chmod -R a-w home
	second=$(token job)
	[[ $second -gt $first && -e one/job.lock ]]
	chmod -R u+w home
	[ "$(token job)" -gt "$second" ]
}

@test "tokens rise if bulkhead is the first to use STATE_DIRECTORY" {
	local first
	first=$(token job)
	chmod -R a-w home
	"${as[@]}" bulkhead -N disk -j 1 -- true
	[ -e one/disk.lock ]
	[ "$(token job)" -gt "$first" ]
}

@test "a service without a home directory keeps its locks in STATE_DIRECTORY" {
	"${as[@]}" env -u HOME dlock a true
	chmod a-w home
	"${as[@]}" env STATE_DIRECTORY="$PWD/two" HOME="$HOME/missing" dlock b true
	[[ -e one/a.lock && -e two/b.lock ]]
}

@test "shoal status and backup find the locks where dlock keeps them" {
	local store
	for store in "$own" "$STATE_DIRECTORY"; do
		"${as[@]}" dlock --once=365d "${store##*/}" true
		run -0 "${as[@]}" shoal status --json
		[ "$(jq -r 'select(.part == "dlock").store' <<<"$output")" = "$store" ]
		"${as[@]}" shoal backup "$PWD/copy-${store##*/}"
		[ -n "$(find "copy-${store##*/}" -name "${store##*/}.note")" ]
		chmod -R a-w home
	done
}
