# `make demo`, the example of the README, and the longer demos.
bats_require_minimum_version 1.5.0

load ../lib/common
load ../lib/examples

setup() {
	root=$(realpath "$BATS_TEST_DIRNAME/../..")
	cd "$BATS_TEST_TMPDIR" || exit
	# It is noon in this zone, so the day of --once=1d cannot end during a test.
	TZ=XXX$(($(date -u +%-H) - 12))
	export TZ STATE_DIRECTORY=$PWD/state
}

teardown() {
	cat "$BATS_TEST_TMPDIR"/tmp.*/*.pid 2>/dev/null | xargs -r kill 2>/dev/null || :
}

# Prints the commands of a transcript.  A command continues until bash can parse it.
commands_of() { # FILE
	local line command=
	while IFS= read -r line; do
		if [ -n "$command" ]; then
			command+=$'\n'$line
		elif [[ $line == '$ '* ]]; then
			command=${line#'$ '}
		else
			continue
		fi
		[ -z "$(bash -n <<<"$command" 2>&1)" ] || continue
		printf '%s\n' "$command"
		command=
	done <"$1"
}

story_is_in() { # FILE
	cat "$1"
	[ "$(grep -c '^packed on web[123]$' "$1")" -eq 1 ]
	[ "$(sed -n 's/^leader //p' "$1" | sort -u | wc -l)" -eq 2 ]
	[ "$(grep -c '^deploy on web1 failed' "$1")" -eq 1 ]
	[ "$(grep -cx v1 "$1")" -eq 3 ]
	run ! grep -x v2 "$1"
}

nodes_have_stopped() { # TRANSCRIPT
	local port
	while read -r port; do
		! grep -qE ":$(printf %04X "$port") 0+:0000 0A" /proc/net/tcp || return 1
	done < <(sed -n 's/^node. *127.0.0.1:\([0-9]*\) .*/\1/p' "$1")
}

# bats test_tags=quick
@test "the demo has at most 100 lines, and its commands do the same in a plain shell" {
	export TMPDIR=$PWD
	# The demo needs three consecutive ports.  These are below the range of free_port.
	DEMO_PORTS=$((1000 + SRANDOM % 150)) bash "$root/examples/demo/story.sh" \
	    >transcript 2>&1 3>&- || { cat transcript; false; }
	story_is_in transcript
	[ "$(wc -l <transcript)" -le 100 ]
	[ -z "$(find . -name 'tmp.*')" ]
	wait_for 60 nodes_have_stopped transcript
	commands_of transcript >commands
	env -i PATH=/usr/bin:/bin TZ="$TZ" HOME="$HOME" TMPDIR="$PWD" SHOAL_ENV=/dev/null \
	    STATE_DIRECTORY="$PWD/state" bash commands >pasted 2>&1 3>&-
	story_is_in pasted
}

# bats test_tags=quick
@test "the README has at most 130 lines, and its example runs unchanged" {
	[ "$(wc -l <"$root/README.md")" -le 130 ]
	sed "s/127.0.0.1:1860/127.0.0.1:$((1150 + SRANDOM % 50))/g" "$root/README.md" >README.md
	TMPDIR=$PWD run_examples README.md 3>&-
}

@test "the README's example also works when it is pasted into an interactive zsh" {
	sed -n '/^```sh/,/^```$/{/^`/!p}' "$root/README.md" |
	    sed "s/127.0.0.1:1860/127.0.0.1:$((1100 + SRANDOM % 50))/g" >pasted
	echo 'wait; exit' >>pasted
	TMPDIR=$PWD timeout 120 zsh -fi <pasted >output 2>&1 3>&-
	cat output
	[ "$(grep -c 'report on web. failed: exit 1' output)" -eq 1 ]
}

@test "the README's one-line uses and its pipeline run" {
	sed -n '/^## Short/,/^`sagarun run/{/^```$/,/^```$/{/^[`#]/!p}}' "$root/README.md" \
	    >commands
	[ "$(wc -l <commands)" -eq 6 ]
	create_stubs "$PWD/bin" <commands
	touch a.jpg
	# Many servers end their reply without a newline.
	printf '{"page":1}' >page1
	echo '{"page":2}' >page2
	printf 'file://%s\n' "$PWD"/page[12] >urls
	PATH=$PWD/bin:$PATH bash -e -o pipefail commands
	[ "$(evlog read pages -o data)" = $'{"page":1}\n{"page":2}' ]
	[[ $(vigil ls) == *backup*ok* && $(sagarun list) == *thumb* ]]
}

@test "the README's deployment keeps a release only if it is healthy" {
	sed -n '/^#!/,/^```$/{/^`/!p}' "$root/README.md" >deploy
	grep -o 'sagarun run site[^`]*' "$root/README.md" >commands
	printf '#!/bin/sh\ntest -e current/healthy\n' >check-health
	chmod +x deploy check-health
	mkdir empty v2
	ln -s empty current
	run -1 sh commands
	[ "$(readlink current)" = empty ]
	touch v2/healthy
	sh commands
	[ "$(readlink current)" = v2 ]
}

@test "an unknown demo is refused with a list of the available demos" {
	mkdir scratch
	cd "$root"
	DEMO=nothing TMPDIR=$BATS_TEST_TMPDIR/scratch run -66 scripts/demo
	[[ $output == *"the names are: all evlog "*" sagarun postgres" ]]
}

@test "the longer demos produce their expected results" {
	[ -n "${SOAK-}" ] || skip "by design: they use short leases, and run in make soak only"
	mkdir scratch
	cd "$root"
	DEMO=all TMPDIR=$BATS_TEST_TMPDIR/scratch run -0 scripts/demo 3>&-
	local demos=(examples/demo/??-*.sh)
	[ "$(grep -c '^======== ' <<<"$output")" -eq ${#demos[@]} ]
}
