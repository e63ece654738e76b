# Checks the files of the table of variations, and runs a small sample that needs no server.
# servers/variations.bats runs the whole table.

bats_require_minimum_version 1.5.0
load ../lib/common
load lib/table

setup() { cd "$BATS_TEST_TMPDIR" || return; }

page_has_quote() { # RECIPE
	[ -n "$quote" ] && grep -qF -e "$quote" "$variations/../../$page" && return
	echo "$1: '$page' does not contain '$quote'"
	return 1
}

@test "each recipe quotes the page that teaches it" {
	for_each_recipe page_has_quote
}

@test "each limit is a cell of the table, and sagarun-script(1) names it in one sentence" {
	local cell words
	for_each_recipe print_cells >cells
	while read -r cell words; do
		grep -qxF "$cell" cells
		[ "$(grep -cF "$words" "$variations/../../man/sagarun-script.1")" -eq 1 ]
	done <<<"$limits"
}

@test "a sample of the variations passes" {
	needs make dash
	needs_terminal
	serverless_cells | sample 30 >cells
	check_cells cells
}

@test "a cell with a wrong effect fails the test" {
	echo bulkhead/plain >cells
	ln -s "$(type -P true)" bulkhead
	PATH=$PWD:$PATH run -1 check_cells cells 3>/dev/null
	[[ ${lines[0]} == 'bulkhead/plain: wrong'* ]]
}

# verdict_with CODE: runs a cell with the shell code in place of bulkhead.
verdict_with() {
	printf '#!/bin/sh\n%s\n' "$1" >bulkhead
	chmod +x bulkhead
	PATH=$PWD:$PATH "$variations/cell" bulkhead/twice 2>/dev/null | cut -d ' ' -f 2
}

@test "a tool may refuse only with a failing status and a message, before it has done harm" {
	[ "$(verdict_with 'shift 5; exec "$@"')" = same ]
	[ "$(verdict_with 'echo bulkhead: no; exit 64')" = refused ]
	[ "$(verdict_with 'echo bulkhead: no')" = wrong ]
	[ "$(verdict_with 'exit 64')" = wrong ]
	[ "$(verdict_with 'work other; echo bulkhead: no; exit 64')" = wrong ]
	[ "$(HANG_SECONDS=1 verdict_with 'exec sleep infinity')" = hang ]
}
