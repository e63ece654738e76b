# examples: runs the examples of a man page or a Markdown page as a test.
#
# bats: load lib/examples
#       run_examples FILE [first]
# or:   bash tests/lib/examples.bash FILE [first]
#
# Examples are the literal blocks (`.Bd -literal` to `.Ed`) of the man page's section EXAMPLES,
# or the fenced blocks of a Markdown page, that hold a line beginning with "$ ":
#
#	$ command                runs in bash, in the current directory; a page shares one shell
#	> continuation           continues the command above
#	output                   the expected stdout and stderr; "..." matches any text within a
#	...                      line, or any number of lines if it is alone on its line
#	# exit N                 the expected exit status, if it is not 0
#
# A command without output lines may print anything.  "first" stops after the first block.  Blocks
# without a "$ " line are skipped, and a page without any example fails.
#
# In a command's page, the blocks of DESCRIPTION are examples too.  Placeholders for the reader's
# own programs are replaced by stubs; see create_stubs().
#
# In a Markdown page, a block fenced as ```sh is text to paste.  It runs as a whole, and each of its
# commands must succeed.  A block fenced as ```text after it holds the expected output.
#
# scripts/released-examples puts a line "# example NAME" before each example, and sets
# EXAMPLE_RESULTS to a directory.  Such an example is compared without the tools' messages, is
# stopped after EXAMPLE_SECONDS (60), and uses these files in that directory:
#
#	NAME            gets the example's failure, and is empty if the example works
#	NAME.stderr     if it exists, stderr is compared too, because the page shows data on it
#	NAME.instead    if it exists, its commands run after a failure

# Prints the examples as tagged lines: "B" starts a block, "C text" is a command, "P text" is text
# to paste, "+ text" is a continuation, "O text" is output, "X status" is an exit status, and
# "N name" names the next example.
examples_of() { # FILE
	awk -v mdoc="$([[ $1 == *.md ]] || echo 1)" -v command="$([[ $1 != *.[18] ]] || echo 1)" '
	function plain(s) {
		if (!mdoc) return s
		gsub(/\\&/, "", s); gsub(/\\-/, "-", s); gsub(/\\\(aq/, "\047", s)
		gsub(/\\\(dq/, "\"", s); gsub(/\\\(ga/, "`", s); gsub(/\\\(ha/, "^", s)
		gsub(/\\\(ti/, "~", s); gsub(/\\e/, "\\", s); gsub(/\\\(rs/, "\\", s)
		return s
	}
	/^# example [^ ]+:[0-9]+$/ { print "N " $3; next }
	mdoc && /^\.Sh / { wanted = /^\.Sh EXAMPLES/ || command && /^\.Sh DESCRIPTION/ }
	mdoc && wanted && /^\.Bd .*-literal/ { open = 1; started = 0; next }
	mdoc && /^\.Ed/ { open = 0 }
	!mdoc && /^```sh$/ { paste = 1; print "B"; next }
	!mdoc && /^```text$/ && pasted { printed = 1; next }
	!mdoc && /^```$/ && (paste || printed) { pasted = paste > 0; paste = printed = 0; next }
	!mdoc && /^```/ { open = !open; started = pasted = 0; next }
	paste { print (paste++ == 1 ? "P " : "+ ") $0; next }
	printed { print "O " $0; next }
	!open { next }
	/^\$ / && !started { started = 1; print "B" }
	!started { next }
	/^\$ / { print "C " plain(substr($0, 3)); next }
	/^> / { print "+ " plain(substr($0, 3)); next }
	/^# exit [0-9]+$/ { print "X " $3; next }
	{ print "O " plain($0) }' "$1"
}

# Creates programs that do nothing and succeed, for the commands on standard input: each ./NAME.sh
# in the current directory, and in DIR the programs that would contact other hosts or build
# something.  curl is real, except for addresses in example.com.
create_stubs() { # DIR
	local name
	mkdir -p "$1"
	for name in $(grep -oE '\./[a-z0-9_-]+\.sh' | sort -u) \
	    "$1"/{aws,kubectl,make,npm,pg_dump,psql,rsync,scp,ssh}; do
		[ -e "$name" ] || { echo '#!/bin/sh' >"$name" && chmod +x "$name"; }
	done
	printf '#!/bin/sh\ncase $* in *example.com*) ;; *) exec %q "$@" ;; esac\n' \
	    "$(command -v curl)" >"$1/curl"
	chmod +x "$1/curl"
}

# The function is exported so that a test can also call it in a child shell.
_examples_script=$(realpath "${BASH_SOURCE[0]}")
run_examples() {
	bash "$_examples_script" "$@"
}
export _examples_script
export -f run_examples

# The code below shares a shell with the examples, so its names begin with _ to avoid clashes.
_examples_matches() { # WANT-FILE GOT-FILE
	awk '
	function matches(text, pattern,    i, at, parts, n) {
		n = split(pattern, parts, /\.\.\./)
		if (n < 2) return text == pattern
		if (substr(text, 1, length(parts[1])) != parts[1]) return 0
		text = substr(text, length(parts[1]) + 1)
		for (i = 2; i < n; i++) {
			if (!(at = index(text, parts[i])) && parts[i] != "") return 0
			text = substr(text, at + length(parts[i]))
		}
		return length(text) >= length(parts[n]) &&
		    substr(text, length(text) - length(parts[n]) + 1) == parts[n]
	}
	FILENAME == ARGV[1] { want[++wants] = $0; next }
	{ got[++gots] = $0 }
	END {
		# may[j] is true if the first i expected lines match the first j actual lines.
		may[0] = 1
		for (i = 1; i <= wants; i++) {
			split("", after)
			for (j = 0; j <= gots; j++)
				if (want[i] == "...")
					after[j] = (j > 0 && after[j - 1]) || may[j]
				else
					after[j] = j > 0 && may[j - 1] && matches(got[j], want[i])
			for (j = 0; j <= gots; j++) may[j] = after[j]
		}
		exit !may[gots + 0]
	}' "$1" "$2"
}

# Prints a file without the tools' messages, which begin with "TOOL: ".  A tool can also print such
# lines on standard output, so they stay if the file STDOUT has one.
_examples_omit_messages() { # FILE STDOUT
	local line
	while IFS= read -r line || [ -n "$line" ]; do
		if [[ $line =~ ^([a-z]+):\  && -e $B/bin/${BASH_REMATCH[1]} ]]; then
			grep -q "^${BASH_REMATCH[0]}" "$2" || continue
		fi
		printf '%s\n' "$line"
	done <"$1"
}

# Compares the result of $_command with the page.  If they differ, it prints both, and fails.
_examples_compare() { # WANT-FILE GOT-FILE
	if [ "$_got_status" -ne "$_status" ]; then
		printf '$ %s\n' "$_command"
		cat "$_scratch/got"
		echo "-- exit status $_got_status, the page says $_status"
	elif [ -s "$_scratch/want" ] && ! _examples_matches "$1" "$2"; then
		printf '$ %s\n' "$_command"
		cat "$_scratch/got"
		echo "-- but the page says:"
		cat "$_scratch/want"
	else
		return 0
	fi
	return 1
}

# Records the result of a named example.  Several tests may run it, and each of them must succeed.
_examples_record() { # RESULT-FILE
	local stdout=$_scratch/got file
	[ ! -e "$1.stderr" ] || stdout=/dev/null
	for file in "$_scratch"/{want,got}; do
		_examples_omit_messages "$file" "$stdout" >"$file.data"
	done
	: >>"$1"
	_examples_compare "$_scratch"/{want,got}.data >"$_scratch/report" && return
	[ -e "$1.stderr" ] || sed 's/^/-- stderr: /' "$_scratch/errors" >>"$_scratch/report"
	cp "$_scratch/report" "$1"
	return 1
}

_examples_kill_tree() { # PID
	local child
	kill -STOP "$1"
	for child in $(pgrep -P "$1"); do _examples_kill_tree "$child"; done
	kill -KILL "$1"
}

# Starts a timer that stops a hanging example, and prints its pid.  The servers of earlier examples
# survive.  Run it in a subshell, so that the examples' `wait` and $! do not see the timer.
_examples_start_timer() {
	local earlier pid
	earlier=$(pgrep -P $$)
	{
		read -rt "${EXAMPLE_SECONDS:-60}" <>"$_scratch/silent"
		kill -USR1 $$
		for pid in $(pgrep -P $$ | grep -vxF "$earlier"); do
			_examples_kill_tree "$pid"
		done
	} >/dev/null 2>&1 &
	echo $!
}

_examples_eval() {
	[ -z "$_paste" ] || trap '_wrong=$?' ERR
	[ -z "$_timer" ] || trap 'echo "-- stopped at the time limit"; _wrong=124; return' USR1
	eval "$_command" </dev/null
}

_examples_run() { # runs $_command; compares with the file want and with $_status
	[ -n "$_command" ] || return 0
	_wrong=0 _result=${_name:+$EXAMPLE_RESULTS/$_name}
	_timer=${_name:+$(_examples_start_timer)}
	if [[ -z $_result || -e $_result.stderr ]]; then
		_examples_eval >"$_scratch/got" 2>&1
	else
		_examples_eval >"$_scratch/got" 2>"$_scratch/errors"
	fi
	_got_status=$?
	trap - ERR
	[ -z "$_timer" ] || kill "$_timer" 2>/dev/null
	[ "$_wrong" -eq 0 ] || _got_status=$_wrong
	if [ -z "$_result" ]; then
		_examples_compare "$_scratch"/{want,got} || _failed=1
	elif ! _examples_record "$_result" && [ -e "$_result.instead" ]; then
		eval "$(<"$_result.instead")" </dev/null
	fi
	_command='' _status=0 _paste='' _name='' _timer=''
	: >"$_scratch/want"
}

# _examples_main FILE [first]: runs all examples of the page, or only its first block.
_examples_main() {
	_scratch=$(mktemp -d) _failed=0 _blocks=0 _command='' _status=0 _paste='' _name=''
	trap '[ -z "${_timer-}" ] || kill "$_timer"; rm -rf "$_scratch"' EXIT
	mkfifo "$_scratch/silent"
	: >"$_scratch/want"
	mapfile -t _lines < <(examples_of "$1")
	if [[ $1 == *.[18] ]]; then
		printf '%s\n' "${_lines[@]}" | create_stubs "$_scratch/bin"
		PATH=$_scratch/bin:$PATH
	fi
	for _line in "${_lines[@]}"; do
		case $_line in
		B)
			_examples_run
			[ "${2-}" != first ] || [ "$_blocks" -eq 0 ] || break
			_blocks=$((_blocks + 1))
			;;
		"N "*) _examples_run || return; _name=${_line:2} ;;
		"C "*) _examples_run || return; _command=${_line:2} ;;
		"P "*) _examples_run || return; _command=${_line:2} _paste=1 ;;
		"+ "*) _command+=$'\n'${_line:2} ;;
		"X "*) _status=${_line:2} ;;
		"O "*) printf '%s\n' "${_line:2}" >>"$_scratch/want" ;;
		esac
	done
	_examples_run
	if [ "$_blocks" -eq 0 ]; then
		echo "$1: no examples"
		_failed=1
	fi
	return "$_failed"
}

if [ "${BASH_SOURCE[0]}" = "$0" ]; then
	_examples_main "$@"
fi
