# shellcheck shell=bash
# show: functions that the demos share.  Sourcing this file changes to an empty directory, which is
# removed when the script ends.
work=$(mktemp -d)
trap 'rm -rf "$work"' EXIT
cd "$work" || exit

# part TITLE: prints the demo's title. PART is its position when several demos run.
part() {
	printf '\n======== %s%s\n' "${PART:+$PART: }" "$1"
}

# shown LINE...: prints the demo's conclusion.
shown() {
	echo
	printf '==> %s\n' "$@"
}

say() {
	echo
	printf '# %s\n' "$@"
}

# choose_ports FIRST: prints a prefix P such that the ports P1, P2 and P3 are free.
choose_ports() {
	local ports=${DEMO_PORTS:-$1}
	while grep -qsE ":($(printf '%04X|%04X|%04X' "$ports"{1,2,3})) " /proc/net/tcp{,6}; do
		ports=$((ports + 1))
	done
	echo "$ports"
}

fail() {
	echo "demo: $1" >&2
	exit 1
}

# show COMMAND [STATUS]: prints a command and runs it.  The demo fails if the command exits with
# another status.  COMPACT=1 leaves out the empty line before the command.
show() {
	local got=0
	[ -n "${COMPACT-}" ] || echo
	printf '$ %s\n' "$1"
	eval "$1" || got=$?
	[ "$got" -eq 0 ] || echo "(exit $got)"
	[ "$got" -eq "${2-0}" ] || fail "the command should have exited with status ${2-0}"
}
