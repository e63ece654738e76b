# The previous release and the current programs use the same event store.  Both write and read it,
# and continue each other's sagas.
# shellcheck disable=SC2030,SC2031 # bats runs each test in a subshell
bats_require_minimum_version 1.5.0

load ../evlog/lib/evlog
load ../lib/released

setup() {
	use_previous_release
	evlog_setup
}
teardown() { evlog_teardown; }

# Appends N single events, each with the expected version that it has just read.  If two writers
# conflict, one of them is refused and retries.
count_up() { # WHOSE N
	local i version code
	for ((i = 0; i < $2; i++)); do
		until version=$(evlog version counter) && {
			code=0
			echo "{\"by\":\"$1\",\"n\":$i}" | evlog append -q counter -t Counted \
			    -x "$version" 2>>"trouble.$1" || code=$?
			[ "$code" -ne 10 ]
		}; do :; done
		[ "$code" -eq 0 ] || return
	done
}

@test "released and current evlog append to one stream with expected versions" {
	local n writers=()
	n=$(rounds 40)
	export EVLOG_STORE=$PWD/s
	with_old evlog init --segment-size 64K
	with_old count_up old "$n" &
	writers+=($!)
	count_up new "$n" &
	writers+=($!)
	wait "${writers[0]}"
	wait "${writers[1]}"
	evlog verify
	with_old evlog verify
	[ "$(evlog read counter -o data | jq -s length)" -eq $((2 * n)) ]
	[ "$(with_old evlog read counter | sha256sum)" = "$(evlog read counter | sha256sum)" ]
	assert_dense
}

# Each version must use the cursors, snapshots and command ids that the other has stored.
@test "released and current evlog use each other's cursors, snapshots and idempotency keys" {
	export EVLOG_STORE=$PWD/s
	echo 'def init: 0; def evolve($e): . + $e.data.n;' >sum.jq
	local first=with_old second=env turn
	for turn in 1 2 3 4; do
		"$first" evlog append -q "a-$turn" -t T < <(data 1 50)
		"$first" evlog fold "a-$turn" -e sum.jq --snapshot-every 10 >/dev/null
		echo '{}' | "$first" evlog handle "a-$turn" -e sum.jq -i "c-$turn" -q -- \
		    sh -c 'cat >/dev/null; echo "{\"type\":\"T\",\"data\":{\"n\":1}}"'
		[ "$("$first" evlog consume all 'a-*' -- grep -c '"type":"T"')" = 51 ]
		[ "$("$second" evlog fold "a-$turn" -e sum.jq)" = 1276 ]
		echo '{}' | "$second" evlog handle "a-$turn" -e sum.jq -i "c-$turn" -q -- false
		[ "$("$second" evlog consume all 'a-*' -- wc -l)" = "" ]
		"$second" evlog rm "a-$turn" >/dev/null
		"$second" evlog compact -q
		[ "$("$first" evlog version "a-$turn")" = none ]
		"$first" evlog verify
		read -r first second <<<"$second $first"
	done
}

@test "released and current sagarun finish each other's sagas" {
	export SAGARUN_STORE=$PWD/sagas DID=$PWD/did
	local first=with_old second=env turn
	cat >s.json <<-'S'
	{"saga":"s","steps":[{"id":"a","run":"echo a >>$DID","undo":"echo -a >>$DID"},
	{"id":"go","wait":{"signal":"go"}},{"id":"b","run":"echo b >>$DID; [ ! -e bad ]"}]}
	S
	evlog init "$SAGARUN_STORE"
	for turn in 1 2; do
		rm -f did bad
		exits_with 4 "$first" sagarun run s.json -i "good-$turn" -w 0 -q
		"$second" sagarun signal "good-$turn" go
		"$second" sagarun resume "good-$turn"
		exits_with 4 "$first" sagarun run s.json -i "bad-$turn" -w 0 -q
		touch bad
		"$first" sagarun signal "bad-$turn" go
		exits_with 1 "$second" sagarun resume --due
		[ "$(paste -sd ' ' did)" = "a b a b -a" ]
		[ "$("$first" sagarun list | sort)" = "$("$second" sagarun list | sort)" ]
		read -r first second <<<"$second $first"
	done
}

# The two versions take turns running the steps of one script, which fails at its end.
@test "a saga script can mix steps run by released and current sagarun" {
	export SAGARUN_STORE=$PWD/sagas
	evlog init "$SAGARUN_STORE"
	printf '#!/bin/sh\nexec %s "$@"\n' "$(with_old sh -c 'command -v sagarun')" >old
	chmod +x old
	cat >job <<-'S'
	eval "$(./old begin -i one)"
	i=0
	while [ $((i += 1)) -le 24 ]; do
		case $((i % 4)) in 0 | 1) turn=./old ;; *) turn=sagarun ;; esac
		$turn step "s$i" --undo "echo $i >>undone" -- jq '.steps | length' /dev/fd/8
	done
	exit 9
	S
	run -9 --separate-stderr sh -e job
	[ "$output" = "$(seq 0 23)" ]
	[ "$(<undone)" = "$(seq 24 -1 1)" ]
}
