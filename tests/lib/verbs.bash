# verbs: finds the verbs of the tools in their help texts.

has_verbs() { "$1" --help | grep -q '^Verbs:'; }

# verbs_of TOOL: prints the verbs as their synopses have them: "evlog append", "evlog cursor set".
verbs_of() {
	local verb
	for verb in $("$1" --help | sed -n '/^Verbs:/,/^$/s/^  \([a-z]*\) .*/\1/p'); do
		[ "$verb" = help ] || "$1" "$verb" --help
	done | cat - <("$1" --help) | sed -n 's/^\(usage:\|      \) //p' |
	    grep -oE "^$1( [a-z]+)*" | grep -vx "$1 help" | sort -u
}
