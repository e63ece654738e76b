# The leader's process dies, and its connections close.  Node 3 has not seen that yet when the first
# request arrives, so node 2 repeats the request.  The election needs no timeout.
nodes 3
quiet campaign 1; quiet stabilize
crash 1
disconnected 2 1; tick 1; stabilize
    2: follower, term 2
    2: precandidate, term 2
    2>1 prevote term 3 last 2.2: nobody is there
    2>3 prevote term 3 last 2.2
    3: dropped: the leader lives
expect no-leader
disconnected 3 1; tick 4; stabilize
    3: follower, term 2
    2>1 prevote term 3 last 2.2: nobody is there
    2>3 prevote term 3 last 2.2
    3>2 prevote-reply term 3 yes
    2: candidate, term 3
    2: writes term 3 vote 2
    2>1 vote term 3 last 2.2: nobody is there
    2>3 vote term 3 last 2.2
    3: follower, term 3
    3: writes term 3 vote 2
    3>2 vote-reply term 3 yes
    2: leader, term 3
    2: writes 3.3
    2>3 append term 3 prev 2.2 entries 3.3 commit 2 round 1
    3: follower, term 3, leader 2
    3: writes 3.3
    2>1 append term 3 prev 2.2 entries 3.3 commit 2 round 1: nobody is there
    3>2 append-reply term 3 has 2.2 round 1
    3>2 append-reply term 3 has 3.3
    2: applies 3.3 (noop)
    2>3 append term 3 prev 3.3 commit 3
    3: applies 3.3 (noop)
expect leader 2
expect 2 term 3
