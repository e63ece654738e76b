# Tests running one saga per event with `evlog consume ... -- sagarun run`; see evlog-consume(1).

load lib/evlog

setup() {
	evlog_setup
	export SAGARUN_STORE=$PWD/sagas
	for o in 1 2 3; do
		evlog append "order-$o" -q -t Placed <<<"{\"n\":$o}" 2>/dev/null
	done
}

# define STEPS: writes a saga with these steps to ship.json.
define() {
	printf '{"saga":"ship","params":{"order":{"default":"-"}},"steps":[%s]}' "$1" >ship.json
}

# Runs a saga for each order, with the command line from the man page.
ship() {
	evlog consume ship 'order-*' -n 1 -- sh -c 'order=$(jq -r .subject) &&
	    exec sagarun run ship.json -w "${patience-1m}" -i "ship-$order" -p "order=$order"'
}
shipped() { sort shipped 2>/dev/null | paste -sd ' '; }
parked() { evlog read '$parked-ship' -o data | jq -r .stream | paste -sd ' '; }

@test "an error in the saga definition stops the consumer and loses no event" {
	echo '{"saga":"s","steps":[{"id":"a","rum":["true"]}]}' >ship.json
	run -78 --separate-stderr evlog consume ship 'order-*' -n 1 -- sagarun run ship.json
	[[ $stderr == *"unknown key 'rum'"* ]]
	run -78 ship
	run -1 evlog read '$parked-ship'
	define '{"id":"a","run":"echo $SAGA_PARAM_order >>shipped"}'
	ship
	[ "$(shipped)" = "order-1 order-2 order-3" ]
}

@test "the event of a rolled-back saga is parked with a message, and later sagas run" {
	define '{"id":"a","run":"test $SAGA_PARAM_order != order-2"},
	    {"id":"b","run":"echo $SAGA_PARAM_order >>shipped"}'
	run -65 --separate-stderr ship
	[[ $stderr == *"parked: sequence 2 of stream 'order-2': saga exit 1; "*"\$parked-ship"* ]]
	[ "$(shipped)" = "order-1 order-3" ]
	[ "$(parked)" = order-2 ]
	[ "$(evlog cursor ls | cut -f 1,7)" = $'ship\t1' ]
	evlog cursor ls --json | jq -e '.parked == 1'
	evlog read '$parked-ship' | jq -e '.data.stderr | contains("failed and was rolled back")'
}

@test "consume parks an event if its saga is stuck or waits for a signal" {
	define '{"id":"a","once":true,"run":"[ $SAGA_PARAM_order != order-1 ] || kill -9 $$"},
	    {"id":"paid","wait":{"signal":"paid"}}'
	export patience=0
	run -65 --separate-stderr ship
	[ "$(parked)" = "order-1 order-2 order-3" ]
	[[ $stderr == \
	    *"'ship-order-1' is stuck and needs an operator"*"'ship-order-2' is waiting"* ]]
	sagarun signal ship-order-2 paid
	sagarun resume ship-order-2
	# Delivering the event again finds the same saga, which is already committed.
	evlog consume again order-2 -n 1 -- sh -c 'exec sagarun run ship.json -i ship-order-2 \
	    -p order=order-2'
	run -1 evlog read '$parked-again'
}

@test "if a script wraps sagarun, consume uses the exit status of the script" {
	define '{"id":"a","run":"false"}'
	cat >script <<-'END'
	sagarun run "$1.json"
	s=$?
	echo $s >>statuses
	case $s in 0) ;; 1 | 3) exit 65 ;; *) exit 7 ;; esac
	END
	exits_with 65 evlog consume one order-1 -- sh script ship
	[ "$(evlog read '$parked-one' | wc -l)" -eq 1 ]
	echo '{' >wrong.json
	run -7 evlog consume two order-1 -- sh script wrong
	[ "$(paste -sd ' ' statuses)" = "1 78" ]
}

@test "the man page's example for a saga script ships each order at most once" {
	mandoc -T ascii "$BATS_TEST_DIRNAME/../../man/evlog-consume.1" | col -bx |
	    grep -B 1 'exec sagarun run ship -i' >recipe
	cat >ship <<-'END'
	#!/bin/sh -e
	order=$(jq -r .subject)
	sagarun step reserve --undo "rm $order" -- touch "$order"
	sagarun step pay -- test "$order" != order-2
	sagarun step send -- sh -c "echo $order >>shipped"
	END
	chmod +x ship
	exits_with 65 sh recipe
	[ "$(parked)" = order-2 ]
	[ "$(echo order-*)" = "order-1 order-3" ]
	evlog cursor set ship 0
	exits_with 65 sh recipe
	[ "$(shipped)" = "order-1 order-3" ]
}
