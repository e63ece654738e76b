# Checks that each verb that writes has a kill test; see tests/lib/killed.bash.
bats_require_minimum_version 1.5.0

load ../lib/verbs

# These verbs only read.  chordsim is not listed, because it uses no files.
reads='
chordctl cat|chordctl check|chordctl export|chordctl get|chordctl ls|chordctl ring|chordctl trace
backoff status|breaker check|breaker status|breaker watch|bulkhead status|deadline left
deadline status|ratelimit status
dcache get|dcache ls|dcache nodes|dcache stat|dcache why
dlock assert|dlock audit|dlock export|dlock jobs|dlock ls|dlock watch|dlock who
evlog cursor lag|evlog cursor ls|evlog export|evlog get|evlog head|evlog next|evlog query
evlog read|evlog snapshot ls|evlog stat|evlog streams|evlog tail|evlog test|evlog types
evlog verify|evlog version
raftctl doctor|raftctl export|raftctl get|raftctl key status|raftctl ls
raftctl session info|raftctl session ls|raftctl snapshot verify|raftctl status|raftctl token ls
raftctl wal check
span tree|tally get|tally push|tally show
sagarun queues
sagarun check|sagarun graph|sagarun list|sagarun log|sagarun plan|sagarun status|sagarun test
shoal doctor|shoal fleet new|shoal fleet show|shoal grants|shoal jobs|shoal metrics|shoal status
vigil crontab|vigil log|vigil ls|vigil notify|vigil show|vigil top
'

# Prints the verbs that have a kill test, one per line.  Those tests have names of the form
# "VERB[, VERB...]: RESULT", so each name is cut at its first ": " and then split at the commas.
killed() {
	sed -n 's/^@test "\(.*\)" {/\1/p' "$BATS_TEST_DIRNAME"/../*/*-killed.bats |
	    sed 's/: .*//; s/, /\n/g'
}

@test "each verb either has a test that kills it at each system call, or is read-only" {
	local tool verb wrong=0
	cd "$BATS_TEST_TMPDIR" || return
	{
		killed
		tr '|' '\n' <<<"$reads"
		# These verbs write no file, and each of their SQL statements is atomic.
		echo 'shoal init'
		echo 'shoal upgrade'
		# These verbs need whole hosts; packages/servers/fleet-join.bats kills them.
		echo 'shoal fleet join'
		echo 'shoal fleet retire'
	} >known
	for tool in backoff breaker bulkhead deadline ratelimit \
	    chordctl chordd dcache dlock evlog jlog raftctl raftd sagarun shoal span tally vigil; do
		while read -r verb; do
			[ "$verb" != "$tool" ] || ! has_verbs "$tool" || continue
			grep -qx "$verb" known || {
				echo "$verb is not in $tool-killed.bats, and is no reader"
				wrong=1
			}
		done < <(verbs_of "$tool")
	done
	[ "$wrong" -eq 0 ]
}
