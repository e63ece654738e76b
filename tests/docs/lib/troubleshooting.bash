# troubleshooting: runs the commands of docs/troubleshooting*.md as the pages print them.

docs=$(realpath "${BASH_SOURCE[0]%/*}/../../../docs")
pages=("$docs"/troubleshooting*.md)

# use_section HEADING [PAGE]: selects the section from which the functions below read.
use_section() {
	local files=("${pages[@]}")
	[ -z "${2-}" ] || files=("$docs/$2")
	section=$(sed -sn "/^## $1\$/,/^## /p" "${files[@]}")
	[ -n "$section" ]
}

# page_command PREFIX: prints the first command of the section that begins with PREFIX.  Each
# placeholder, such as NAME, becomes a reference to the variable with the prefix "the_".
page_command() {
	local names='NAME|ID|STEP|TEXT|COMMAND|DIR|FILE|HOST|URL|PORT|PID|SIZE|REVISION'
	grep -o "\`$1[^\`]*\`" <<<"$section" | head -n 1 | tr -d '`' |
	    sed -E "s/\\<($names)\\>/\$the_\\1/g" | grep . || {
		echo "the section has no command '$1'" >&2
		return 99
	}
}
export the_NAME the_ID the_STEP the_COMMAND the_DIR the_FILE the_HOST the_URL the_TEXT=reason

# from_page PREFIX: runs that command in the shell.
from_page() {
	local command
	command=$(page_command "$1") || return
	eval "$command"
}

# page_text PREFIX: prints a statement or setting of the section, with its placeholders filled in.
page_text() {
	local text
	text=$(page_command "$1") || return
	eval "echo \"${text//\"/\\\"}\""
}

# doctor_reports KIND WORDS: doctor reports this problem, and the section has its id and words.
doctor_reports() {
	[[ $section == *"\`$1\`"* && $section == *"$2"* ]] || return
	shoal doctor --json | jq -r '"\(.id) \(.text)"' | grep -q "^$1[/ ].*$2"
}

doctor_is_silent() { shoal doctor; }
