# `make demo`, the example of the README, and the longer demos.
bats_require_minimum_version 1.5.0

load ../lib/walkthrough

setup() {
	root=$(realpath "$BATS_TEST_DIRNAME/../..")
	cd "$BATS_TEST_TMPDIR" || exit
	# It is noon in this zone, so the day of --once=1d cannot end during a test.
	TZ=XXX$(($(date -u +%-H) - 12))
	export TZ STATE_DIRECTORY=$PWD/state
	export DLOCK_STORE=$STATE_DIRECTORY
}

teardown() {
	walkthrough_teardown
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

# story_is_in FILE: checks that the demo's output shows a single packing run, a change of leader,
# and a deployment that was rolled back.
story_is_in() {
	cat "$1"
	[ "$(grep -c '^packed on web[123]$' "$1")" -eq 1 ]
	[ "$(sed -n 's/^leader //p' "$1" | sort -u | wc -l)" -eq 2 ]
	[ "$(grep -c '^deploy on web1 failed' "$1")" -eq 1 ]
	[ "$(grep -c '^deploy on web1 recovered' "$1")" -eq 1 ]
	[ "$(grep -cx v1 "$1")" -eq 3 ]
	run ! grep -x v2 "$1"
	[ "$(grep -E '^(Deployed|RolledBack) ' "$1" | xargs)" = \
	    'Deployed v1 Deployed v2 RolledBack v2' ]
}

# nodes_have_stopped TRANSCRIPT: succeeds if no node in the transcript still listens on its port.
nodes_have_stopped() {
	local port
	while read -r port; do
		! grep -qE ":$(printf %04X "$port") 0+:0000 0A" /proc/net/tcp || return 1
	done < <(sed -n 's/^node. *127.0.0.1:\([0-9]*\) .*/\1/p' "$1")
}

# Prints the README's examples as a transcript that also saves the scripts.  It then repeats the
# pipeline, which must print nothing and start no saga, deploys a new build, deletes the stream,
# which must deploy nothing, and stops the nodes.
readme_transcript() {
	local pipeline
	pipeline=$(grep '^\$ .* evlog consume ' "$root/README.md")
	awk -F '`' '
	/Save this as/ { name = $(NF - 1) }
	/^```bash/ { print "```\n$ cat >" name " <<\\END"; in_script = 1; next }
	in_script && /^```/ { print "> END"; in_script = 0 }
	{ print (in_script ? "> " : "") $0 }
	/^evlog: parked:/ { print "# exit 65" }' "$root/README.md"
	cat <<-END
	\`\`\`
	$pipeline && raftctl get version
	v2
	$ chordctl put pages/v4 Welcome; evlog append builds -q -t Built -d version=v4
	$pipeline
	$ echo "\$(raftctl get version) after \$(sagarun list | grep -c site-) deployments"
	v4 after 3 deployments
	$ evlog rm -q builds
	$pipeline && raftctl get version
	...
	v4
	$ $(grep -o 'kill %[^`]*' "$root/README.md"); wait
	\`\`\`
	END
}

# bats test_tags=quick
@test "the commands that the demo prints give the same results when pasted into bash" {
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
@test "the README's examples print the output that it shows, and its pipeline is safe to repeat" {
	[[ $(wc -w <"$root/README.md") -le 1100 && $(wc -l <"$root/README.md") -lt 130 ]]
	readme_transcript >readme.md
	mkdir empty
	cd empty
	walk_through ../readme.md
}

@test "the README's examples also work when they are pasted into an interactive zsh" {
	readme_transcript | sed -n 's/^[$>] //p' >pasted
	WALKTHROUGH=$BATS_TEST_TMPDIR timeout 240 zsh -fi <pasted >output 2>&1 3>&-
	cat output
	grep -q 'v4 after 3 deployments' output
	grep -q 'customer-.* was rolled back' output
	[ ! -e 'Acme Labs' ]
}

@test "the README's one-line uses of the other tools run" {
	sed -n '/^## The other tools/,/^## /s/^|.* | `\(.*\)` |$/\1/p' "$root/README.md" >commands
	[ "$(wc -l <commands)" -eq 5 ]
	create_stubs "$PWD/bin" <commands
	PATH=$PWD/bin:$PATH bash -e commands
	[[ $(vigil ls) == *backup*ok* && $(tally show) == *backup_seconds* ]]
	[ "$(dcache ls --results --json | wc -l)" -eq 1 ]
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
