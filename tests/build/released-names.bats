# Each verb, option, route and variable of a release must still exist; see scripts/released-names.
bats_require_minimum_version 1.5.0

setup() {
	root=$(realpath "$BATS_TEST_DIRNAME/../..")
	cd "$BATS_TEST_TMPDIR" || return
}

skip_without_history() {
	[ "$status" != 69 ] || skip 'by design: this clone lacks the commits of the releases'
}

# edit_output TOOL SED-SCRIPT: replaces bin/TOOL with a script that edits the tool's output.
edit_output() {
	rm "bin/$1"
	printf '#!/bin/bash\n%q "$@" | sed -E %q\n' "$B/bin/$1" "$2" | install /dev/stdin "bin/$1"
}

# bats test_tags=quick
@test "each verb, option, route and variable of each release still exists" {
	run "$root/scripts/released-names"
	skip_without_history
	echo "$output"
	[ "$status" = 0 ]
}

@test "a removed verb, option, route or variable is reported, and an added option is not" {
	mkdir -p bin scripts tests/released
	ln -s "$B"/bin/* bin
	cp -r "$root"/{cmd,lib} .
	cp "$root/scripts/released-names" scripts
	cp "$root/tests/released/RELEASES" tests/released
	edit_output raftctl "/ -a transfer /d; s/add promote rm/add rm/; /'get'\" .*-l json/d"
	edit_output dlock 's/-s n -l nonblock/-l nonblock -l new/'
	edit_output vigil '\,/v1/mute,d'
	grep -rlZ DLOCK_TTL_MS cmd lib | xargs -0 sed -i s/DLOCK_TTL_MS/DLOCK_TTL_MSEC/
	history=$(git -C "$root" rev-parse --absolute-git-dir || :)
	GIT_DIR=$history B=$PWD run scripts/released-names
	skip_without_history
	[ "$status" = 1 ]
	grep -v ^released-names: <<<"$output" | sort -u >missing
	diff - missing <<-'END'
	dlock -n
	dlock hold -n
	raftctl get --json
	raftctl member promote
	raftctl transfer
	variable DLOCK_TTL_MS
	vigil route POST /v1/mute write
	END
}
