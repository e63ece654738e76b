# The function csv_to_json of shoal-cookbook(7) imports a table exactly, or names the obstacle.

load lib/evlog

setup() {
	evlog_setup
	needs mlr
	evlog init
	local page=$BATS_TEST_DIRNAME/../../man/shoal-cookbook.7
	eval "$(sed -n '/^\$ csv_to_json() {/,/^> }$/p' "$page" |
	    sed 's/^..//; s/\\-/-/g; s/\\(aq/'\''/g; s/\\e/\\/g')"
}
teardown() { evlog_teardown; }

import_table() { # STREAM TEXT [SEPARATOR]
	printf %b "$2" >table.csv
	csv_to_json table.csv "${3-comma}" | evlog append "$1" -q -t T --array --id-from .order
}

@test "empty rows, line ends, spaces and capitals in the header do not change the events" {
	local text n=0
	for text in 'order,total\n17,030\n18,1.50' \
	    '\norder,total\n\n17,030\n \t\n,\n , \n18,1.50\n\n ' \
	    '\xef\xbb\xbf,\norder,total\n,,\n17,030\n18,1.50\n' \
	    '"order", "total"\n"17", "030"\n"18", "1.50"\n' \
	    'Order,TOTAL\n17,030\n18,1.50\n' \
	    'order , total\n17, 030\n18, 1.50\n' \
	    'order,total,,\r\n17,030,,\r\n\r\n18,1.50,,\r\n'; do
		import_table "a$((++n))" "$text"
		[ "$(evlog read "a$n" -o data | paste -sd ' ')" = \
		    '{"order":"17","total":"030"} {"order":"18","total":"1.50"}' ]
	done
}

@test "a cell keeps its spaces and its empty lines" {
	import_table a 'order;note\n17;" a ""b"",  c\n\n \nd"\n' semicolon
	[ "$(evlog read a -o data)" = '{"order":"17","note":" a \"b\",  c\n\n \nd"}' ]
}

@test "columns whose names become equal are all kept" {
	import_table a 'order,total, Total,2026\n17,1, 2,3\n'
	[ "$(evlog read a -o data)" = '{"order":"17","total":"1","total_2":"2","2026":"3"}' ]
}

@test "a refused table gets a message that names the cause" {
	run -65 import_table a 'order;total\n17;30\n'
	[[ $output == *separator*'the fields are "order;total"' ]]
	run -65 import_table a 'Report,\norder,total\n17,30\n'
	[[ $output == *'title row'*'the fields are "report"'* ]]
	run -65 import_table a 'Report\norder,total\n17,30\n'
	[[ $output == *'title rows'* ]]
	run -65 import_table a 'order,total\n17\n'
	[[ $output == *'row lengths'* ]]
	run -65 import_table a ''
	[[ $output == *'table.csv is missing or empty'* && $(evlog version a) == none ]]
}

@test "a short row is refused even if Miller drops it and exits with status 0" {
	mlr() {
		[[ $* != *--allow-ragged* ]] || { command mlr "$@"; return; }
		head -n 2 | command mlr "$@"
	}
	run -65 import_table a 'order,total\n17,30\n18\n19,12\n'
	[[ $output == *'row lengths'* && $(evlog version a) == none ]]
}
