# The defaults of a recipe.  A file in ../recipes changes those that differ.
#
# The calling script is "BEFORE && TOOL COMMAND && AFTER".  It gets the variables $name, for a lock,
# key or job, and $value, for the thing to work on.  The wrapped script is the file "job".

page='' quote='' # The page that teaches the recipe, and text from one line of that page.
before='' tool='' command='./job "$value"' after=''
job='work "$1"' # It runs with -e in the directory $site.  Its last line calls ../bin/work.
again=''        # Replaces TOOL after a failure or a crash, if the page says so.

# The properties decide which columns apply; see ../columns.
properties='job input'

# The values that the world shows after several calls: every, distinct, first, last or none.
keeps=every

saga_store=directory # The alternative is postgres.

# These functions run in $site.  The effect has a line for each value that the world shows, and a
# line for anything else that is wrong.
prepare() { :; }
effect() { cat results; }

# shellcheck disable=SC1090 # The caller chooses the file.
load_recipe() { source "$variations/recipes/$1.bash"; }

has() { [[ " $properties " == *" $1 "* ]]; }

# expected_effect VALUE...: prints the effect of successful calls with these values.
expected_effect() {
	[ $# -gt 0 ] || return 0
	case $keeps in
	every) printf '%s\n' "$@" ;;
	distinct) printf '%s\n' "$@" | awk '!seen[$0]++' ;;
	first) printf '%s\n' "$1" ;;
	last) printf '%s\n' "${!#}" ;;
	esac
}

# check PROBLEM COMMAND...: adds the problem to the effect if the command fails.
check() { "${@:2}" >/dev/null || echo "$1"; }

# Succeeds if the work has never succeeded, or if the command finds a record of it.
is_recorded() { [ ! -s results ] || "$@"; }

use_redis() {
	redis_node data redis
	DLOCK_STORE=$(redis_url '' '' redis)
	export DLOCK_STORE
}

# use_daemon raftd|chordd: starts a temporary node, and sets RAFTD_STORE or CHORDD_STORE.
use_daemon() {
	"$1" --dev --listen 127.0.0.1:0 --port-file "$1.port" 2>"$1.log" &
	started $!
	wait_for 60 test -s "$1.port"
	export "${1^^}_STORE=http://127.0.0.1:$(<"$1.port")"
}
