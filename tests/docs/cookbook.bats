# The recipes of shoal-cookbook(7) do what the page says.
bats_require_minimum_version 1.5.0

load ../lib/walkthrough

setup() {
	walkthrough_setup
	page=$BATS_TEST_DIRNAME/../../man/shoal-cookbook.7
	export EVLOG_STORE=$PWD/events
}

teardown() { walkthrough_teardown; }

# The page as a reader sees it, without indentation.
page_text() { mandoc -T ascii -O width=1000 "$page" | col -bx | sed 's/^ *//'; }

# deploy NUMBER: runs the page's command line with another release number.
deploy() {
	sh -c "$(page_text | sed -n 's/^\$ \(sagarun run site .*\) 101$/\1/p') '$1'"
}

@test "the recipes of the cookbook run in order, and its deployment survives failures" {
	walk_through "$page"

	export DLOCK_STORE=$PWD/ci-locks SAGARUN_STORE=$PWD/sagas
	touch healthy
	deploy 103
	[ "$(readlink current)" = releases/103 ]

	# Without a number, the undo of the upload would remove all releases.
	rm healthy
	run -1 deploy ''
	[ -d releases/103 ]
	run -1 deploy 100
	[ -d releases/100 ]
	# A crashed deployment is rolled back by the next deployment, which fails too.
	sed 's/^test -e healthy/kill -9 $PPID $$/' deploy >crash
	run -137 sagarun run site -- sh crash 104
	[ "$(readlink current)" = releases/104 ]
	run -1 deploy 105
	[ "$(readlink current)" = releases/103 ]
	[ ! -e releases/104 ]
	touch healthy
	keeps_other_deployments deploy 106
}

@test "the cookbook's crontab prints nothing when there are no problems" {
	evlog init
	page_text | sed -nE 's/^([0-9*\/]+ +){5}//p' >cron
	[ "$(wc -l <cron)" -eq 3 ]
	run -0 sh -e cron
	[ -z "$output" ]
	[ "$(evlog read load | jq -r .type)" = Sampled ]
}

# import_with FILE: runs the page's pipeline that imports this file.
import_with() {
	examples_of "$page" | sed -n -e '/^C csv_to_json()/,/^. }$/s/^. //p' \
	    -e "/^C \(csv_to_json\|sqlite3\) .*$1/,/evlog append/s/^. //p" >import
	sh import
}

@test "the cookbook's CSV import refuses a row of units or totals" {
	local rows
	for rows in '-,EUR\n17,30' 'Total,30'; do
		printf 'order,total\n%b\n' "$rows" >orders.csv
		run -65 import_with orders.csv
		[[ $output == *'row 1 has no order number'* && -z $(evlog read --all) ]]
	done
}

@test "the cookbook's CSV import keeps every cell, with any line ends" {
	local end head='order,a.b,c,d,e,f,g' row='007,1.10,0x1F,1e5,12345678901234567890123,{},é'
	local want='{"order":"007","a.b":"1.10","c":"0x1F","d":"1e5",'
	want+='"e":"12345678901234567890123","f":"{}","g":"é"}'$'\n'
	want+='{"order":"8","a.b":"x\n\n\"y\", z","c":"","d":"","e":"","f":"","g":""}'
	for end in $'\n' $'\r\n' $'\r'; do
		rm -rf events
		printf "%s$end" $'\xef\xbb\xbf'"$head" "$row" ,,,,,, '8,"x' '' '""y"", z",,,,,' '' \
		    >orders.csv
		import_with orders.csv
		[ "$(evlog read orders -o data)" = "$want" ]
	done
}

@test "the cookbook's CSV import fails for a file that it cannot read exactly" {
	local text
	for text in 'order,city\n1,Z\374rich\n' 'order;total\n1;2\n' 'order,total\n1\n' \
	    'order,St\374ck\n1,2\n' \
	    'order,total\n1,2,3\n' 'order,total\n1,"2\n3,4\n' 'Orders\norder,total\n1,2\n'; do
		printf %b "${text/\\374/\\0374}" >orders.csv
		run -65 import_with orders.csv
		run -1 evlog read orders
	done
	for text in UTF-16 UTF-16LE UTF-16BE; do
		printf 'order,total\r\n1,2\r\n' | iconv -t $text >orders.csv
		run -65 import_with orders.csv
	done
	: >orders.csv
	run -65 import_with orders.csv
	[[ $output == *'orders.csv is missing or empty'* ]]
	# Miller has already printed rows when it reaches this error.
	{ echo order,total && seq -f %.0f,1 5000 && echo 1,2,3; } >orders.csv
	run -65 import_with orders.csv
}

@test "the cookbook's import of rows that change adds an event for each change" {
	printf '%s\n' id,updated,state '01,2027-01-04 09:30,open' >tickets.csv
	import_with tickets.csv
	printf '%s\n' id,updated,state '01,2027-01-05 10:00,done' '2,2027-01-04 09:30,open' \
	    >tickets.csv
	import_with tickets.csv
	import_with tickets.csv
	printf '%s\n' id,updated,state '2,04.01.2027 09:30,open' >tickets.csv
	run -65 import_with tickets.csv
	[[ $output == *YYYY-MM-DD* ]]
	[ "$(evlog read tickets | jq -r '.id + " " + .data.state' | paste -sd ,)" = \
	    '01@2027-01-04T09:30 open,01@2027-01-05T10:00 done,2@2027-01-04T09:30 open' ]
}

@test "the cookbook's import of a nested array keeps the data, or fails" {
	local text item='{"id":1234567890123456801,"n":[1.10,1e5,-0],"s":"\u00e9\u0000é"}'
	for text in $'{"items":[{"id":1,"s":"Z\xfcrich"}]}' '{"error":"denied"}' '{"items":[{'; do
		echo "$text" >page.json
		run -65 import_with page.json
	done
	echo "{\"items\": [$item]}" >page.json
	import_with page.json
	[ "$(evlog read products -o data)" = "$item" ]
}

@test "the cookbook has a recipe for every tool except the simulator" {
	examples_of "$page" | grep '^[C+] ' >commands
	for tool in "$B"/bin/*; do
		[[ $tool != */chordsim ]] || continue
		grep -qE "[ (]${tool##*/} " commands || {
			echo "no recipe uses ${tool##*/}"
			return 1
		}
	done
}
