# A leadership transfer can elect a new leader during the old leader's lease, because the forced
# election bypasses the stickiness that the lease relies on.  After the first transfer in a term,
# raftd uses no lease in that term, and reads need a heartbeat round again.
nodes 3 lease=1
quiet campaign 1; quiet stabilize
quiet tick 1 50; quiet stabilize
read 1
    1: read 1 granted at 2
expect read 1 granted
transfer 1 2
read 1
expect read 2 waits
quiet hold word 1>2 timeout-now; quiet cut 1-2
# The timeout-now is delayed.  The transfer is aborted after an election timeout, but the lease
# stays disabled.
quiet beat 1 6
expect 1 leader 1
quiet heal; quiet stabilize; quiet tick 1 50; quiet stabilize
read 1
expect read 3 waits
# That is necessary: the timeout-now arrives, and node 3 votes although leader 1 is alive.
quiet drop
release word; deliver timeout-now
    1>2 timeout-now term 2
    2: candidate, term 3
    2: writes term 3 vote 2
quiet cut 1
stabilize 2 3
    2>3 vote term 3 last 2.2 forced
    3: follower, term 3
    3: writes term 3 vote 2
    3>2 vote-reply term 3 yes
    2: leader, term 3
    2: writes 3.3
    2>3 append term 3 prev 2.2 entries 3.3 commit 2 round 1
    3: follower, term 3, leader 2
    3: writes 3.3
    3>2 append-reply term 3 has 2.2 round 1
    3>2 append-reply term 3 has 3.3
    2: applies 3.3 (noop)
    2>3 append term 3 prev 3.3 commit 3
    3: applies 3.3 (noop)
expect 2 role leader
expect read 3 waits
