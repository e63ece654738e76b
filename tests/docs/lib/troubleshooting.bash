# troubleshooting: runs the commands of docs/troubleshooting.md as the page prints them.

page=$(realpath "${BASH_SOURCE[0]%/*}/../../../docs/troubleshooting.md")

# use_section HEADING: selects the section from which the functions below read.
use_section() {
	section=$(sed -n "/^## $1\$/,/^## /p" "$page")
	[ -n "$section" ]
}

# from_page PREFIX: runs the first command of the section that begins with PREFIX.  Each
# placeholder, such as NAME, gets the value of the variable with the prefix "the_".
from_page() {
	local command
	command=$(grep -o "\`$1[^\`]*\`" <<<"$section" | head -n 1 | tr -d '`' |
	    sed -E 's/\<(NAME|ID|STEP|TEXT|COMMAND|DIR|FILE|HOST|URL)\>/$the_\1/g')
	[ -n "$command" ] || {
		echo "the section has no command '$1'" >&2
		return 99
	}
	eval "$command"
}
export the_NAME the_ID the_STEP the_COMMAND the_DIR the_FILE the_HOST the_URL the_TEXT=reason

# doctor_reports KIND WORDS: doctor reports this problem, and the section has its id and words.
doctor_reports() {
	[[ $section == *"\`$1\`"* && $section == *"$2"* ]] || return
	shoal doctor --json | jq -r '"\(.id) \(.text)"' | grep -q "^$1[/ ].*$2"
}

doctor_is_silent() { shoal doctor; }
