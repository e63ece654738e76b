# evlog append --array takes each element of a JSON array as a record.

load lib/evlog

setup() {
	evlog_setup
	evlog init
}
teardown() { evlog_teardown; }

stored() { evlog read "${1-a}" -o data | paste -sd ' '; }
has_version() { [ "$(evlog version a)" = "$1" ]; }

# refuses INPUT MESSAGE: checks that an atomic append fails with this message and writes nothing.
refuses() {
	printf %b "$1" >input
	run -65 --separate-stderr evlog append a -t T --array --atomic <input
	[[ $stderr == "evlog: $2"* ]] || { echo "$stderr" && return 1; }
	has_version none
}

# bats test_tags=quick
@test "--array keeps numbers and text exact, with and without ids" {
	local one='{"id":1234567890123456789,"n":1.10}' two='{"id":1234567890123456801,"s":"é\"]"}'
	echo "[$one, $two]" >page
	evlog append a -q -t T --array --id-from .id page
	[ "$(evlog append a -t T --array --id-from .id page | jq .known)" = 2 ]
	[ "$(stored)" = "$one $two" ]
	[ "$(evlog read a | jq -r .id | paste -sd ' ')" = \
	    '1234567890123456789 1234567890123456801' ]
	evlog append b -q -t T --array <<<'[1e5,1e5,"\u00e9",null,[1,[]]]'
	[ "$(stored b)" = '1e5 1e5 "\u00e9" null [1,[]]' ]
	evlog append c -q -t T <<<'[1,2]'
	[ "$(stored c)" = '[1,2]' ]
}

# bats test_tags=quick
@test "--array reads several arrays and files, indented and with byte order marks" {
	printf '\xef\xbb\xbf[\r\n  {\r\n    "n": 1\r\n  },\r\n  2\r\n]\r\n\r\n' >indented
	printf '[3][][4]' >pages
	cat pages indented | evlog append a -q -t T --array indented - pages
	[ "$(stored)" = '{"n":1} 2 3 4 {"n":1} 2 3 4' ]
	evlog append b --array <<<'[]'
	run -1 evlog read b
}

# bats test_tags=quick
@test "--array commits the complete elements whenever a slow writer pauses" {
	{
		printf '[{"n":1},12'
		wait_for 60 has_version 0 >&2
		printf '3]\xef'
		wait_for 60 has_version 1 >&2
		printf '\xbb\xbf[4]'
	} | evlog append a -q -t T --array
	[ "$(stored)" = '{"n":1} 123 4' ]
}

# bats test_tags=quick
@test "--array fails for a truncated array, after it has committed the complete elements" {
	local text='[{"s":"]"}, 12]' len
	for ((len = 0; len < ${#text}; len++)); do
		refuses "${text:0:len}" 'line 1: column '
	done
	refuses '[1]\n[2' 'line 2: column 2: the array is not closed'
	refuses '[1,\n[2]\n[3]' "line 3: column 1: expected ',' or ']'"
	printf '[1,2,34' >first
	echo ',5]' >second
	run -65 evlog append a -q -t T --array first second
	[[ $output == "evlog: 'first' line 1: column 6: the array is not closed"* ]]
	[ "$(stored)" = '1 2' ]
}

@test "--array reports the position of an error in the file" {
	refuses '["a", "Z\xfcrich"]' 'line 1: element 2: column 9: expected valid UTF-8'
	refuses '[1]\n[\n  "\xfc"]' 'line 3: element 2: column 4: expected valid UTF-8'
	refuses '[{\n"a":\n "\xfc"}]' 'line 1: element 1: in line 3, column 3: expected valid UTF-8'
	refuses '[1,]' 'line 1: column 4: expected an element'
	refuses '[1]\nnull' 'line 2: column 1: the input is not a JSON array'
	refuses '{"items":[1]}' 'line 1: column 1: the input is not a JSON array, but an object'
	refuses '\xff\xfe[\0]\0' 'line 1: column 1: the input is not a JSON array; it is UTF-16'
	run -11 evlog append a -q -t T --array --id-from .id <<<'[{"id":1},{"id":1,"n":2}]'
	[[ $output == 'evlog: line 1: element 2: '* ]]
}

# bats test_tags=quick
@test "--array combines with the other options as lines do" {
	counts() { evlog append "$@" --array | jq .count | paste -sd ' '; }
	[ "$(counts a -t T --commit 2 <<<'[1,2,3]')" = '2 1' ]
	[ "$(counts a -t T --each <<<'[4,5]')" = '1 1' ]
	run -10 evlog append a -t T --array -x 3 <<<'[6,7]'
	[ "$(counts a -x 4 -m by=ann <<<'[{"type":"A","data":6},{"type":"B","data":7}]')" = 2 ]
	[ "$(evlog get a@6 | jq -r '.type + .by')" = Bann ]
	run -65 evlog append a -t T --array -i one <<<'[8,9]'
	[ "$(counts a -t T -i one <<<'[8]')" = 1 ]
	[ "$(stored)" = '1 2 3 4 5 6 7 8' ]
	echo '[{"stream":"b","type":"T","data":1},{"stream":"c","type":"T","data":2}]' >events
	head -c -2 events >truncated
	run -65 evlog append --batch --array truncated
	run -10 evlog append --batch --array --check a=0 events
	[ "$(counts --batch --check a=7 events)" = '1 1' ]
	[ "$(stored b) $(stored c)" = '1 2' ]
	for option in --raw --text -dn=1; do
		run -64 evlog append a -t T --array "$option" <<<'[1]'
	done
}

@test "--array needs no more memory for a large array, and limits the size of an element" {
	[ -z "${SHOAL_SAN-}" ] || skip 'by design: the sanitizers need more memory'
	limited() (ulimit -d 48000 && exec evlog append a -q -t T --array)
	# The array has 100 MB on one line.
	{ printf '[' && seq -f '"%01000.0f",' 100000 | tr -d '\n' && printf '0]'; } | limited
	has_version 100000
	run -65 limited < <(printf '[1,"' && yes)
	[[ $output == *'line 1: column 4: an element has more than 8519680 bytes' ]]
}
