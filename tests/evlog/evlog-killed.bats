# Kills each evlog verb that writes at each of its system calls; see tests/lib/killed.bash.

# shellcheck disable=SC2030,SC2031,SC2034,SC2317 # killed_at_each_call uses these definitions.

load ../lib/killed

setup() {
	killed_setup
	helpers=(store fill all_of same_as verified)
}
teardown() { killed_teardown; }

# store [N]: creates a store with the events 1 to N in the stream s, one per commit.
store() {
	evlog init --segment-size 64K
	[ "${1-0}" -eq 0 ] || fill s 1 "$1"
}
fill() { seq "$2" "$3" | evlog append "$1" -t T --each -q; }
all_of() { evlog read "$1" -o data | paste -sd ' '; }
same_as() { cmp <(evlog -s "$1" read --all -o tsv) <(evlog read --all -o tsv); }
verified() { evlog verify --deep; }

# ---- append and import.

@test "evlog append: a retry after a kill stores the event once" {
	world() { store 2; }
	victim() { echo 3 | evlog append s -t T -i three; }
	promise() {
		victim
		[ "$(all_of s)" = "1 2 3" ]
		verified
	}
	killed_at_each_call
}

@test "evlog append: a retry after a kill creates the missing store and stores the event once" {
	world() { :; }
	victim() { echo 1 | evlog append s -t T -i one; }
	promise() {
		victim
		[ "$(all_of s)" = 1 ]
		verified
	}
	killed_at_each_call
}

@test "evlog append: after a conditional append is killed, the next conditional append succeeds" {
	world() { store 2; }
	victim() { echo 3 | evlog append s -t T -x 1; }
	promise() {
		local tries=0 code=10
		while [ "$code" -eq 10 ]; do
			tries=$((tries + 1))
			[ "$tries" -lt 5 ]
			code=0
			echo 4 | evlog append s -t T -x "$(evlog version s)" || code=$?
		done
		[ "$code" -eq 0 ]
		[[ "$(all_of s)" =~ ^"1 2 "(3 )?4$ ]]
		verified
	}
	killed_at_each_call
}

@test "evlog append: a killed append of a stream's first event stores it or can be retried" {
	world() { store; }
	victim() { echo 1 | evlog append s -t T -x none; }
	promise() {
		[ "$(evlog version s)" != none ] || victim
		[ "$(all_of s)" = 1 ]
	}
	killed_at_each_call
}

@test "evlog append: a killed append --batch stores either all events or no event" {
	world() { store 2; }
	victim() {
		printf '{"stream":"%s","type":"T","data":%s,"expect":"%s"}\n' s 3 1 new 4 none |
		    evlog append --batch
	}
	promise() {
		[[ "$(evlog version s) $(evlog version new)" =~ ^("1 none"|"2 0")$ ]]
		[ "$(evlog version new)" != none ] || victim
		[ "$(all_of s), $(all_of new)" = "1 2 3, 4" ]
		verified
	}
	killed_at_each_call
}

@test "evlog append: a killed bulk append keeps acknowledged events, and a retry adds the rest" {
	world() {
		evlog init --segment-size 16K
		seq 300 | sed 's/.*/{"id":"e-&","type":"T","data":&}/' >lines
	}
	victim() { evlog append s --commit 70 <lines; }
	promise() {
		local last
		last=$(sed -n 's/.*"last":"\([0-9]*\)".*}$/\1/p' ../out | tail -n 1)
		[ -z "$last" ] || [ "$(evlog version s)" -ge "$last" ]
		victim
		[ "$(all_of s)" = "$(seq 300 | paste -sd ' ')" ]
		verified
	}
	killed_at_each_call
}

@test "evlog import: a retry after a kill gives the same events as in the exported store" {
	world() {
		store 5
		fill t 6 9
		evlog export >all
	}
	victim() { evlog -s new import all; }
	promise() {
		victim
		same_as new
		evlog -s new verify --deep
	}
	killed_at_each_call
}

# ---- Removing events.

@test "evlog rm: a retry after a kill deletes the stream, and its name can be reused" {
	world() { store 2; }
	victim() { evlog rm s; }
	promise() {
		# If the killed run already deleted the stream, rm exits with status 1.
		if victim; then :; else [ $? -eq 1 ]; fi
		[ "$(evlog version s)" = none ]
		if evlog read s; then false; else [ $? -eq 1 ]; fi
		echo 3 | evlog append s -t T -x none
		[ "$(all_of s)" = 3 ]
		verified
	}
	killed_at_each_call
}

@test "evlog rm: a killed rm --hard leaves the stream either intact or permanently deleted" {
	world() { store 2; }
	victim() { evlog rm --hard s; }
	promise() {
		local code=0
		echo 3 | evlog append s -t T || code=$?
		case $code in
		0) [ "$(all_of s)" = "1 2 3" ] ;;
		12) ! evlog read s || false ;;
		*) false ;;
		esac
		victim
		! evlog read s || false
		verified
	}
	killed_at_each_call
}

@test "evlog retain: a kill leaves the limit fully applied or not applied, and a retry applies it" {
	world() { store 4; }
	victim() { evlog retain s --max-count 2; }
	promise() {
		[[ "$(all_of s)" =~ ^("1 2 ")?"3 4"$ ]]
		victim
		[ "$(all_of s)" = "3 4" ]
		[ "$(evlog retain)" = '{"selector":"s","max_count":2}' ]
		verified
	}
	killed_at_each_call
}

@test "evlog compact: a kill keeps the visible events, and a retry removes the hidden events" {
	world() {
		evlog init --segment-size 16K
		seq 300 | evlog append s -t T -q
		seq 200 | evlog append gone -t T -q
		evlog rm -q gone
		evlog retain s --max-count 10
	}
	victim() { evlog compact; }
	promise() {
		local want
		want=$(seq 291 300 | paste -sd ' ')
		[ "$(all_of s)" = "$want" ]
		victim
		[ "$(all_of s)" = "$want" ]
		verified
		[ "$(evlog compact | jq .events)" = 0 ]
		[ "$(evlog version s)" = 299 ]
	}
	killed_at_each_call
}

# ---- Command handlers, folds and snapshots.

@test "evlog handle: a retry after a kill appends the event from the handler once" {
	world() {
		store
		echo 'def init: 0; def evolve($e): . + 1;' >count.jq
		echo 1 | evlog append s -t T -q
	}
	victim() {
		evlog handle s -e count.jq -i once -- \
		    jq -c '{type: "Counted", data: (.state + 1)}'
	}
	promise() {
		victim
		[ "$(all_of s)" = "1 2" ]
		verified
	}
	killed_at_each_call
}

@test "evlog fold: after a kill while snapshots are saved, later folds give the correct state" {
	world() {
		store 9
		echo 'def init: 0; def evolve($e): . + $e.data;' >sum.jq
	}
	victim() { evlog fold s -e sum.jq --snapshot-every 2; }
	promise() {
		[ "$(victim)" = 45 ]
		fill s 10 10
		[ "$(victim)" = 55 ]
	}
	killed_at_each_call
}

@test "evlog snapshot rm: after a kill, fold is still correct and a retry removes all snapshots" {
	world() {
		store 9
		echo 'def init: 0; def evolve($e): . + $e.data;' >sum.jq
		evlog fold s -e sum.jq --snapshot-every 2
		[ -n "$(evlog snapshot ls)" ]
	}
	victim() { evlog snapshot rm --all; }
	promise() {
		[ "$(evlog fold s -e sum.jq)" = 45 ]
		if victim; then :; else [ $? -eq 1 ]; fi
		[ -z "$(evlog snapshot ls)" ]
	}
	killed_at_each_call
}

# ---- Consumers. The command locks the file `busy` while it handles a batch.

@test "evlog consume: a retry after a kill delivers all events in order, one batch at a time" {
	world() { store 5; }
	victim() {
		evlog consume mail -n 2 -- sh -c '
		exec 9>busy
		flock -n 9 || echo "two at once" >>got
		jq .data >>got'
	}
	promise() {
		victim
		[ "$(uniq got | paste -sd ' ')" = "1 2 3 4 5" ] ||
		    [[ "$(paste -sd ' ' got)" =~ ^("1 2 ")?"1 2 "("3 4 ")?"3 4 "("5 ")?5$ ]]
		[ "$(evlog cursor lag mail | cut -f 2)" = 0 ]
	}
	killed_at_each_call
}

@test "evlog consume: with --stream, a retry after a kill delivers all events in order" {
	world() { store 5; }
	victim() {
		evlog consume mail -n 2 --stream -- bash -c '
		exec 9>busy
		flock -n 9 || echo "two at once" >>got
		while read -r line; do
			if [ "$line" ]; then jq .data <<<"$line" >>got; else echo ok >&3; fi
		done'
	}
	promise() {
		victim
		[[ "$(paste -sd ' ' got)" =~ ^("1 "("2 ")?)?"1 2 "("3 "("4 ")?)?"3 4 "("5 ")?5$ ]]
	}
	killed_at_each_call
}

@test "evlog consume: a retry after a kill parks each rejected event exactly once" {
	world() { store 2; }
	victim() { evlog consume mail -- sh -c 'exit 65' || [ $? -eq 65 ]; }
	promise() {
		victim
		[ "$(evlog read '$parked-mail' | jq '.data.sequence | tonumber' |
		    paste -sd ' ')" = "1 2" ]
	}
	killed_at_each_call
}

@test "evlog ack: a kill leaves the cursor at its old or new position, and a retry advances it" {
	world() {
		store 4
		evlog cursor set mail 1
	}
	victim() { evlog ack mail 3; }
	promise() {
		[[ "$(evlog cursor ls | cut -f 2)" =~ ^0*[13]$ ]]
		victim
		[ "$(evlog next mail | jq .data)" = 4 ]
	}
	killed_at_each_call
}

@test "evlog cursor set: a kill leaves the old or the new position, and a retry moves the cursor" {
	world() {
		store 4
		evlog cursor set mail 1
	}
	victim() { evlog cursor set mail 3; }
	promise() {
		[[ "$(evlog cursor ls | cut -f 2)" =~ ^0*[13]$ ]]
		victim
		[ "$(evlog consume mail -- jq .data)" = 4 ]
	}
	killed_at_each_call
}

@test "evlog cursor rm: a retry after a kill removes the cursor, so its consumer starts over" {
	world() {
		store 4
		evlog cursor set mail 3
	}
	victim() { evlog cursor rm mail; }
	promise() {
		if victim; then :; else [ $? -eq 1 ]; fi
		[ -z "$(evlog cursor ls)" ]
		[ "$(evlog consume mail -- jq .data | paste -sd ' ')" = "1 2 3 4" ]
	}
	killed_at_each_call
}

# ---- The store.

@test "evlog init: a retry after a kill leaves a usable store" {
	world() { :; }
	victim() { evlog init; }
	promise() {
		if victim; then :; else [ $? -eq 73 ]; fi
		fill s 1 2
		[ "$(all_of s)" = "1 2" ]
		verified
	}
	killed_at_each_call
}

@test "evlog repair: a retry after a kill repairs the store and loses only the damaged event" {
	may_stay+='|^s/lost/' # a second copy of the data that repair removes
	world() {
		local file=s/log/0000000000000001.evl at
		store 5
		at=$(grep -ab '^.\{38\}000000000003 ' "$file" | cut -d : -f 1)
		printf XXXX | dd of="$file" bs=1 seek=$((at + 50)) conv=notrunc status=none
		evlog reindex || :
	}
	victim() { evlog repair; }
	promise() {
		victim
		verified
		fill s 6 6
		[ "$(all_of s)" = "1 2 4 5 6" ]
		[ -n "$(find s/lost -type f)" ]
	}
	killed_at_each_call
}

@test "evlog reindex: reads stay correct after a kill, and a retry rebuilds the index" {
	world() {
		evlog init --segment-size 16K
		seq 300 | evlog append s -t T -q
	}
	victim() { evlog reindex; }
	promise() {
		[ "$(evlog read s -n 1 --after 200 -o data)" = 201 ]
		victim
		[ "$(evlog read s -n 1 --after 200 -o data)" = 201 ]
		verified
	}
	killed_at_each_call
}

@test "evlog backup: a kill during an update leaves the old or the new backup restorable" {
	# If ORIGIN is older than MANIFEST, a restore cannot know who wrote the events.
	may_stay+='|^old/UNTRUSTED$'
	world() {
		evlog init --segment-size 16K
		seq 300 | evlog append s -t T -q
		evlog backup b
		seq 301 600 | evlog append s -t T -q
	}
	victim() { evlog backup b; }
	promise() {
		evlog -s old restore b
		[[ "$(evlog -s old version s)" =~ ^(299|599)$ ]]
		evlog -s old verify --deep
		victim
		evlog -s new restore b
		same_as new
	}
	killed_at_each_call
}

@test "evlog backup: a retry after a kill during the first backup gives a complete backup" {
	world() {
		evlog init --segment-size 16K
		seq 300 | evlog append s -t T -q
	}
	victim() { evlog backup b; }
	promise() {
		victim
		evlog -s new restore b
		same_as new
		evlog -s new verify --deep
	}
	killed_at_each_call
}

@test "evlog restore: after a kill, a partial store refuses appends and a retry completes it" {
	world() {
		evlog init --segment-size 16K
		seq 300 | evlog append s -t T -q
		evlog backup b
	}
	victim() { evlog -s new restore b; }
	promise() {
		# An append must not create a new store in a half-restored directory.
		if [ -n "$(ls new 2>/dev/null)" ] && echo 301 | evlog -s new append s -t T; then
			[ "$(evlog -s new version s)" = 300 ]
			return
		fi
		victim
		same_as new
		evlog -s new verify --deep
	}
	killed_at_each_call
}
