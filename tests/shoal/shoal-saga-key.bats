# shoal backup --keys saves the key with which sagarun encrypts variables.
# shellcheck disable=SC2016 # The shells of the host expand the variables.

load lib/backup

setup() {
	cd "$BATS_TEST_TMPDIR" || exit
	export HOME=$PWD STATE_DIRECTORY=$PWD/state SAGARUN_STORE=$PWD/sagas SAGARUN_KEYS=$PWD/keys
	export DLOCK_STORE=$STATE_DIRECTORY
	private=sagas/sagarun
}
teardown() { [ -z "${host_pid-}" ] || host_teardown; }

# create_store [DIGIT]: creates a store with a job, and a key of 32 such digits in $private.
create_store() {
	sagarun submit -q job
	(umask 077 && mkdir -p "$private/secret" && make_key "${1-1}" >"$private/secret/key")
}
make_key() { printf "$1%.0s" {1..32}; }

has_key() {
	[ "$(<"$private/secret/key")" = "$(make_key "${1-1}")" ]
	[ "$(stat -c %a "$private"{,/secret,/secret/key} | xargs)" = '700 700 600' ]
}

check_backups() {
	back_up plain
	run -1 grep -r "$(make_key 1)" plain
	back_up --keys full
	rm -rf sagas keys
	run -0 shoal restore plain
	[[ $output == *'only with --keys'* && ! -e $private/secret ]]
	rm -rf sagas
	shoal restore full
	has_key
}

@test "the key of a private store is saved only with --keys" {
	create_store
	check_backups
}

@test "the key of a shared store is saved only with --keys" {
	evlog init --shared sagas
	private=keys/$(sed -n 's/^uuid //p' sagas/FORMAT)
	create_store
	check_backups
}

@test "a lost key is restored on its own, and a different key is reported and kept" {
	create_store
	back_up --keys b
	rm -r sagas/sagarun/secret
	shoal restore --only sagarun-secret b
	has_key
	make_key 2 >sagas/sagarun/secret/key
	run -73 shoal restore --only sagarun-secret b
	[[ $output == *'differs from the backup'* ]]
	has_key 2
}

@test "the key is restored with its store, and never before it" {
	create_store
	back_up --keys b
	rm -r sagas
	run -66 shoal restore --only sagarun-secret b
	[[ $output == *'restore that first'* && ! -e sagas ]]
	SAGARUN_STORE=$PWD/moved shoal restore --only sagarun b
	private=moved/sagarun has_key
}

@test "an older backup supplies the key that the newest backup has left out" {
	create_store
	back_up --keys b
	back_up --keep 1 b
	rm -r sagas
	shoal restore b
	has_key
}

@test "the last backup of a replaced store keeps its key" {
	local first
	create_store
	back_up --keys b
	first=$made
	mv sagas lost
	create_store 2
	back_up --keys --keep 1 b
	back_up --keys --keep 1 b
	rm -r sagas
	shoal restore "$first"
	has_key
}

@test "root saves and restores the keys of other users" {
	local state=.local/state/shoal
	local keys="$state/sagarun/sagarun/secret $state/sagarun-keys/1/secret"
	full_host_setup
	on ann "sagarun submit -q job; umask 077
		for dir in $keys; do mkdir -p \$dir; echo $(make_key 1) >\$dir/key; done"
	made=$(on root 'shoal backup --keys /srv/backup')
	lose_host
	on root "shoal restore $made"
	run -0 on ann "for dir in $keys; do stat -c '%U %a' \$dir \$dir/key; cat \$dir/key; done"
	[ "$(xargs <<<"$output")" = "ann 700 ann 600 $(make_key 1) ann 700 ann 600 $(make_key 1)" ]
}
