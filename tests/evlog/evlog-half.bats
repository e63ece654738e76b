# Tests stores with missing files. evlog recreates whatever it can derive from the remaining files.
# If events are lost, it reports that with status 8, whatever else is missing, and it never
# overwrites a remaining event.

load lib/evlog

setup() {
	evlog_setup
	seq 300 | jq -c '{n: ., pad: ("x" * 900)}' >events
	evlog init whole --segment-size 64K
	for from in 1 76 151 226; do
		sed -n "$from,$((from + 74))p" events | evlog -s whole append s -t a -q
	done
	evlog -s whole consume c -n 5 -- cat >/dev/null
	log=(whole/log/*)
	[ "${#log[@]}" -ge 3 ]
	parts=(FORMAT ctl index lost lock cursors "${log[@]#whole/}")
}
teardown() { evlog_teardown; }

# without PART...: creates the store `half` as a copy of `whole` without these parts.
without() {
	rm -rf half
	cp -a whole half
	(cd half && rm -rf "$@")
}

# keeps_its_word: checks that append and read on `half` behave correctly for the missing parts.
keeps_its_word() {
	local segment code=0 written=0 lost=
	for segment in "${log[@]#whole/}"; do [ -e "half/$segment" ] || lost=1; done
	evlog -s half append s -t b -q <<<'{"n":0}' 2>said || written=$?
	evlog -s half read s 2>>said | jq -c .data.n >numbers || :
	evlog -s half read s >/dev/null 2>&1 || code=$?
	# A store that was never opened may be an interrupted restore, so evlog may refuse it.
	if [[ ! -e half/FORMAT && $written -eq 73 ]]; then
		[ "$code" -eq 66 ]
		return
	fi
	if [ -z "$lost" ]; then
		[[ $written -eq 0 && $code -eq 0 ]] || return; cmp -s numbers <(seq 300 && echo 0)
		return
	fi
	# A segment that is missing before the end of the log is detected when it is read.
	[[ $written -eq 0 || $written -eq 8 || $written -eq 73 ]] || return
	[[ $code -eq 8 || ! -e half/FORMAT ]] || return
	[ -s said ] || [ "$written" -eq 0 ] || return
	for segment in "${log[@]#whole/}"; do
		[ ! -e "half/$segment" ] || [ ! -e "whole/$segment" ] ||
		    cmp -n "$(stat -c %s "whole/$segment")" "whole/$segment" "half/$segment" ||
		    [ "$segment" = "${log[-1]#whole/}" ] || return
	done
}

@test "with any parts of a store missing, evlog returns all events or reports an error" {
	local part set i
	for part in "${parts[@]}"; do
		without "$part"
		keeps_its_word || { echo "without $part: $(cat said)" && return 1; }
	done
	RANDOM=${SEED:-$$}
	echo "# SEED=${SEED:-$$}"
	for ((i = 0; i < $(rounds 25); i++)); do
		set=()
		for part in "${parts[@]}"; do ((RANDOM % 3)) || set+=("$part"); done
		without "${set[@]}"
		keeps_its_word || { echo "without ${set[*]}: $(cat said)" && return 1; }
	done
}

@test "a missing FORMAT file is recreated from the log" {
	without FORMAT ctl
	run evlog -s half stat
	[[ $status -eq 0 && $output == *"FORMAT was missing"* ]]
	[ "$(grep ^uuid half/FORMAT)" = "$(grep ^uuid whole/FORMAT)" ]
	[ -z "$(evlog -s half verify)" ]
}

@test "a store that has lost all its segments is not treated as a new store" {
	without log
	run evlog -s half append s -t a <<<'{}'
	[[ $status -eq 8 && $output == *"the log is gone"*"evlog restore"* ]]
	without log FORMAT cursors
	run evlog -s half append s -t a <<<'{}'
	[[ $status -eq 8 && $output == *"the log is gone"* ]]
	run evlog -s half read s
	[ "$status" -eq 8 ]
}

@test "loss of the newest segment is detected, and its sequences are not reused" {
	without "${log[-1]#whole/}" ctl index
	run evlog -s half append s -t a <<<'{}'
	[[ $status -eq 8 && $output == *"the newest segment is gone"*"evlog repair"* ]]
	run evlog -s half verify
	[ "$status" -eq 8 ]
	last=$(evlog -s half head)
	evlog -s half repair
	evlog -s half append s -t a -q <<<'{}'
	[ "$((10#$(evlog -s half head)))" -gt "$((10#$last))" ]
	evlog -s half verify --deep
}

@test "a log of another store is refused, and stays as it is" {
	without FORMAT
	evlog init other
	cp other/FORMAT half
	run evlog -s half append s -t a <<<'{}'
	[[ $status -eq 8 && $output == *"is not a segment of this store"* ]]
	run evlog -s half repair
	[ "$status" -eq 8 ]
	diff -r whole/log half/log
}

@test "a consumer resumes at its old position even if its cursor file was deleted" {
	evlog -s whole cursor set c 5
	for lost in cursors cursors/c; do
		without "$lost"
		evlog -s half consume c -n 300 -- jq -c .data.n >next
		[ "$(head -n 1 next)" = 6 ]
	done
	without cursors
	evlog -s half consume c -n 300 -- jq -c .data.n >next
	evlog -s half cursor rm c
	evlog -s half consume c -n 300 -- jq -c .data.n >next
	[ "$(head -n 1 next)" = 1 ]
}

@test "compact keeps the events of a consumer whose cursor file was deleted" {
	evlog -s whole cursor set c 5
	evlog -s whole rm -q s
	for lost in cursors cursors/c; do
		without "$lost"
		evlog -s half compact -q
		[ "$(evlog -s half get 6 -o data | jq .n)" = 6 ]
	done
}

@test "cursor ls, next, backup and cursor rm find a cursor whose file was deleted" {
	evlog -s whole cursor set c 5
	for lost in cursors cursors/c; do
		without "$lost"
		[ "$(evlog -s half cursor ls)" = "$(evlog -s whole cursor ls)" ]
		[ "$(evlog -s half next c | jq .data.n)" = 6 ]
		rm -rf copy restored
		evlog -s half backup -q copy
		evlog -s restored restore copy
		[ "$(evlog -s restored cursor ls)" = "$(evlog -s whole cursor ls)" ]
		evlog -s half cursor rm c
		[ -z "$(evlog -s half cursor ls)" ]
		[ "$(evlog -s half consume c -- jq .data.n | sed -n 1p)" = 1 ]
	done
}
