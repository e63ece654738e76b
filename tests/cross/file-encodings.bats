# Input files must mean the same with a BOM, CRLF line endings or blank lines.  Other encodings must
# be refused with an error that names either their signature or the position and the
# expected format.
bats_require_minimum_version 1.5.0

load ../raftd/lib/raftd

setup() {
	raftd_setup
	export EVLOG_STORE=$PWD/store SAGARUN_STORE=$PWD/sagas
}
teardown() { raftd_teardown; }

# as SPELLING: converts stdin to this encoding or line ending style.
as() {
	case $1 in
	mark) printf '\xef\xbb\xbf' && cat ;;
	windows) sed 's/$/\r/' ;;
	no-end) head -c -1 ;;
	empty-lines) printf '\n'; cat; printf '\n  \n' ;;
	notepad) printf '\xef\xbb\xbf'; sed 's/$/\r/'; printf '\r\n' ;;
	utf-16) iconv -f UTF-8 -t UTF-16 ;;
	utf-16le) iconv -f UTF-8 -t UTF-16LE ;;
	utf-16be) iconv -f UTF-8 -t UTF-16BE ;;
	gzip) gzip ;;
	esac
}

# reads FILE COMMAND...: runs the command with SPELLED replaced by each variant of the file.  The
# output must be the same for all text variants.  UTF-16 and gzip must be refused with a hint.
reads() {
	local file=$1 spelling
	shift
	cp "$file" plain
	"${@//SPELLED/plain}" >want
	[ -s want ]
	for spelling in mark windows no-end empty-lines notepad; do
		(umask 077 && as "$spelling" <"$file" >spelled)
		"${@//SPELLED/spelled}" >got || {
			echo "refused: $spelling"
			return 1
		}
		diff want got || return
	done
	for spelling in utf-16:iconv utf-16{le,be}:'\(byte\|column\) [1-9].* UTF-8' gzip:zcat; do
		(umask 077 && as "${spelling%:*}" <"$file" >spelled)
		if "${@//SPELLED/spelled}" >got 2>&1 || ! grep -q "${spelling#*:}" got; then
			echo "no word of ${spelling#*:}:"
			cat -v got
			return 1
		fi
	done
}

appended() {
	rm -rf "$EVLOG_STORE"
	evlog append s -q "$@" 2>says || { cat says && return 1; }
	evlog read s -o tsv | cut -f 2-4,6
}
imported() {
	rm -rf "$EVLOG_STORE"
	evlog import -q "$1" 2>says || { cat says && return 1; }
	evlog read --all -o tsv | cut -f 1-6
}

@test "evlog append reads events and data lines in every file encoding" {
	printf '%s\n' '{"type":"A","data":{"n":1}}' '{"type":"B","data":"é"}' >events
	reads events appended SPELLED
	printf '%s\n' '{"n":1}' '"é"' >rows
	reads rows appended -t T SPELLED
}

@test "an array of CloudEvents is read as a batch, on one line or many" {
	evlog append a -q -t T <<<'{"n":"[{"}' 2>/dev/null
	evlog append b -q -t T <<<$'1\n2'
	evlog read --all -o batch >events.batch
	jq . events.batch >indented
	jq -c . events.batch >line
	evlog export >lines
	imported lines >want
	for file in events.batch indented line; do
		imported "$file" | diff want -
	done
	reads indented imported SPELLED
	[ "$(appended indented | cut -f 4 | paste -sd ' ')" = '{"n":"[{"} 1 2' ]
	# Two arrays and a single event in one file.  The second array has only duplicates.
	evlog append c -q -t T <<<3
	cat indented line >both
	echo '{"type":"last","data":4}' >>both
	[ "$(appended both | wc -l)" -eq 4 ]
	echo '[]' | evlog append s
}

@test "evlog append reports the line of an invalid event in a JSON array" {
	printf '\n[{"specversion":"1.0","type":"A"},\n{"specversion":"1.0","type":7}]\n{' >odd
	evlog init
	run -65 --separate-stderr evlog append s --atomic odd
	[[ $stderr == "evlog: 'odd' line 2: "*'"type" must be a string' ]]
	run -1 evlog read s
	printf '[{"specversion":"1.0","type":"A"},\n\n{"specversion":"1.0","type":"B"}]\n{' >odd
	run -65 --separate-stderr evlog append s odd
	[[ $stderr == "evlog: 'odd' line 4: "* ]]
	evlog append s -x 1 -q <<<'[{"specversion":"1.0","type":"C"}]'
}

@test "input that is not one event per line is reported with the expected format" {
	evlog init
	tells() {
		run -65 --separate-stderr evlog append s "${@:2}" input
		[[ $stderr == *"$1"* && $stderr != *jq* ]] || {
			echo "$stderr"
			return 1
		}
	}
	printf '{"type":"A",\n"data":{"n":1}}\n' >input
	tells 'on one line'
	tells 'on one line' -t T
	echo '[{"n":1},{"n":2}]' >input
	tells --array
	tells --array -t T --id-from .n
	jq . >input <<<'[{"n":1},{"n":2}]'
	tells --array
	printf '[{"n":1},\n{"n":2}]\n' >input
	tells --array -t T
	echo '{"n":1}' >input
	tells '-t TYPE'
	for line in hello '2026-12-24 10:00:01 backup done'; do
		echo "$line" >input
		tells --text
		tells --text -t T
	done
	for separator in ',' ';' $'\t'; do
		printf 'order%samount\r\n7%s"1 2"\r\n' "$separator" "$separator" >input
		tells 'line 1: column 1: the input is not a JSON array' -t T --array
		tells 'shoal-cookbook(7) for CSV' -t T --array
		tells 'line 1: column 1: expected' -t T
		tells 'each record must be JSON in UTF-8' -t T
		tells 'shoal-cookbook(7) for CSV' -t T
	done
	for spelling in utf-16le utf-16be; do
		echo hello | as $spelling >input
		tells 'each record must be JSON in UTF-8' -t T
		[[ $stderr != *--text* ]]
	done
	run -1 evlog read s
}

@test "evlog reads jq programs, examples and commands in every file encoding" {
	# shellcheck disable=SC2016 # jq's variables
	printf '%s\n' 'def init: 0;' '# a sum' 'def evolve($e):' '  . + $e.data;' >sum.jq
	seq 3 | evlog append s -q -t T 2>/dev/null
	reads sum.jq evlog fold s -e SPELLED
	echo '{"evolve":"sum.jq"}' >examples
	echo '{"given":[{"type":"T","data":2}],"state":2}' >>examples
	reads examples evlog test SPELLED
	printf '#!/bin/sh\njq -c "{type: \\"T\\", data: .command.n}"\n' >decide
	chmod +x decide
	echo '{"n":1}' >order
	handled() {
		rm -rf "$EVLOG_STORE"
		evlog handle s -e sum.jq --command "$1" -- ./decide >says 2>&1 || {
			cat says
			return 1
		}
		evlog read s -o data
	}
	reads order handled SPELLED
	# The output of the DECIDE program may also have CRLF line endings and blank lines.
	printf '#!/bin/sh\nprintf "%%s\\r\\n" "" "{\\"type\\":\\"T\\",\\"data\\":7}" ""\n' >decide
	[ "$(handled order)" = 7 ]
}

@test "the error for a script with Windows line endings names the line endings as the cause" {
	printf '#!/bin/sh\r\necho done\r\n' >script
	chmod +x script
	for wrapper in 'deadline 60s --' 'dlock --store locks job' 'vigil --store runs run j --'; do
		# shellcheck disable=SC2086 # split into words on purpose
		run -127 --separate-stderr $wrapper ./script
		[[ $stderr == *"run './script': it has Windows line endings: fix with sed -i"* ]]
	done
	sed -i 's/\r$//; 1s/.*/#!\/no\/sh/' script
	run -127 --separate-stderr deadline 60s -- ./script
	[[ $stderr == *"its interpreter '/no/sh' is missing" ]]
	run -127 --separate-stderr deadline 60s -- ./none
	[[ $stderr == *"run './none': No such file or directory" ]]
}

@test "sagarun reads saga definitions in every file encoding" {
	printf '%s\n' '{"saga":"s","steps":[' '{"id":"a","run":"true"}]}' >saga.json
	reads saga.json sagarun plan SPELLED
}

@test "dcache and vigil read key files in every file encoding" {
	umask 077
	export DCACHE_STORE=$PWD/cache
	dcache keygen key >/dev/null
	signs() { dcache run 1h --sign "$1" --trust /dev/null -- echo signed 2>&1; }
	reads key signs SPELLED
	joins() {
		rm -rf image
		mkdir -p image/etc/cron.d
		vigil join --root image http://mon:8520 <"$1" 2>&1 && cat image/etc/shoal/vigil.key
	}
	reads key joins SPELLED
	# A key file that was saved with Notepad is accepted too.
	as notepad <key >spelled
	run vigil check --server http://127.0.0.1:1 --key-file spelled
	[[ $output != *"hex digits"* ]]
}

@test "raftd and raftctl read tokens, key files and imports in every file encoding" {
	umask 077
	raftctl token add me write --file tokens >mine
	raftctl token add other read --file tokens >/dev/null
	raftctl keygen >key 2>/dev/null || raftctl keygen key
	as notepad <tokens >tokens.spelled
	as notepad <key | tr a-f A-F >key.spelled
	start_raftd --token-file tokens.spelled --key-file key.spelled
	asks() { SHOAL_TOKEN_FILE=$1 SHOAL_KEY_FILE=$2 raftctl get k 2>&1; }
	SHOAL_TOKEN_FILE=mine SHOAL_KEY_FILE=key raftctl put k value
	reads mine asks SPELLED key
	reads key asks mine SPELLED
	printf '%s\n' '{"key":"a","value":"1"}' '{"key":"b","value":"2"}' >keys
	export SHOAL_TOKEN_FILE=mine SHOAL_KEY_FILE=key
	takes() {
		raftctl del a >/dev/null 2>&1
		raftctl import "$1" 2>&1 && raftctl get a
	}
	reads keys takes SPELLED
}
