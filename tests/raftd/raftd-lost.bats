# raftd: a stopped member loses some of its files or gets an old copy of them, and then another
# member fails.  Afterwards, reads must return the acknowledged value or fail, or the member must
# refuse to start.  Set SEED to repeat a run.
# shellcheck disable=SC2030,SC2031 # bats runs each test in a subshell
bats_require_minimum_version 1.5.0

load lib/raftd

setup() { raftd_setup; }
teardown() { raftd_teardown; }

all=(a b c)
quick=(--snapshot-entries 30)

# pick NAME...: sets $picked to a random argument.
pick() {
	local from=("$@")
	picked=${from[RANDOM % $#]}
}
# but NAME: sets $others to all nodes except NAME.
but() {
	local n
	others=()
	for n in "${all[@]}"; do [ "$n" = "$1" ] || others+=("$n"); done
}
# again NAME: restarts the node with the addresses of the other nodes, so that it can join as a new
# node if it has lost all its files.
again() {
	but "$1"
	start_node "$1" --listen "$(address_of "$1")" "${quick[@]}" \
	    --join "$(address_of "${others[0]}")" --join "$(address_of "${others[1]}")"
}
ends() { if ((RANDOM % 2)); then kill_node "$1"; else stop_node "$1"; fi; }

# put NAME: writes the next value of k through this node.
put() {
	answer_of "$1" PUT /v1/kv/k 200 -d "$((value + 1))" >/dev/null || return
	value=$((value + 1))
}
# Fails if the node returns an older value or no value.  A timeout or a 5xx error is acceptable.
is_not_forgotten() {
	local got code
	: >got
	code=$(curl -s -m 1 -o got -w '%{http_code}' "http://$(address_of "$1")/v1/kv/k?raw" || :)
	got=$(<got)
	[[ $code = 000 || $code = 5* || ($code = 200 && $got = "$value") ]] || {
		echo "$1 answers $code: $got, and $value was acknowledged"
		return 1
	}
}
has_it() { [ "$(curl -s -m 5 "http://$(address_of "$1")/v1/kv/k?raw")" = "$value" ]; }
leads_three() {
	local up='.Members | map(select(.Voter and .Link == "up")) | length'
	[ "$(status_of "$1" "$up")" = 3 ]
}
whole() {
	local l
	l=$(leader) && leads_three "$l" && has_it "$l"
}

# lose NAME: deletes some of the node's files, or rolls them back to the old copy.
lose() {
	local files f
	if [ -e old ] && ((RANDOM % 2)); then
		echo "$1 gets an old copy"
		if ((RANDOM % 2)); then
			rm -r "$1"
			mv old "$1"
		else
			find "$1" -type f -delete
			cp -r old/. "$1"
			rm -r old
		fi
		return
	fi
	mapfile -t files < <(find "$1" -type f ! -name lock)
	for f in "${files[@]}"; do
		((RANDOM % 2)) || continue
		echo "$1 loses $f"
		rm "$f"
	done
	((RANDOM % 8)) || rm -rf "$1/log"
}

# come_back NAME: restarts the node, which must either start or refuse with status 8 or 78.
come_back() {
	local code=0
	if again "$1" 2>refused; then return; fi
	wait "${pid_of[$1]}" || code=$?
	forget_node "${pid_of[$1]}"
	echo "$1 refuses to start: $code"
	[[ $code = 8 || $code = 78 ]] || return
	raftctl wal check "$1" && return 1
	refuses=$1
}

one_round() {
	local victim helper third
	refuses=
	pick "${all[@]}"
	victim=$picked
	rm -rf old
	if ((RANDOM % 2)); then
		ends "$victim"
		cp -r "$victim" old
		again "$victim" || return
		wait_for 60 whole || return
	fi
	but "$victim"
	pick "${others[@]}"
	helper=$picked
	third=${others[0]}
	[ "$third" != "$helper" ] || third=${others[1]}
	# Make the victim one of the only two nodes that acknowledge the last value.
	ends "$third"
	put "$victim" || return
	ends "$victim"
	lose "$victim"
	ends "$helper"
	again "$third" || return
	come_back "$victim" || return
	is_not_forgotten "$third" || return
	[ "$refuses" = "$victim" ] || is_not_forgotten "$victim" || return
	again "$helper" || return
	wait_for 60 has_it "$third" || return
	if [ "$refuses" = "$victim" ]; then
		rm -r "$victim"
		again "$victim" || return
	fi
	wait_for 60 whole || return
	put "$victim"
}

@test "acknowledged writes survive when a member loses files or restarts from an old copy" {
	local left=${SOAK:+200} value=0
	left=${left:-3}
	RANDOM=${SEED:=$RANDOM}
	start_cluster 3 "${quick[@]}"
	put a
	while ((left-- > 0)); do
		echo "SEED=$SEED, $left more rounds"
		one_round || {
			tail -n 20 log.?
			return 1
		}
	done
}
