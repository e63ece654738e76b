# A configuration takes effect as soon as it is in the log (thesis, 4.1).  When its entry is
# truncated, the previous configuration applies again.  A node must not treat that as an error.
nodes 3
quiet campaign 1; quiet stabilize
# The isolated leader 1 starts to remove node 3.  It cannot commit that without the other nodes.
quiet cut 1
change 1 remove 3
    1: members 1 2 (3) and before 1 2 3
    1: writes 3.2
expect 1 conf 1 2 (3) and before 1 2 3
quiet persist 1; quiet drop
expect 1 commit 2
# The other nodes elect a leader that does not have the change.
quiet tick 3 300; quiet campaign 2; quiet stabilize 2 3
expect leader 2
quiet propose 2 x; quiet stabilize 2 3
heal
tick 2 50; stabilize
    2>1 prevote term 3 last 2.2
    1: dropped: the leader lives
    2>1 vote term 3 last 2.2
    1: dropped: the leader lives
    2>1 append term 3 prev 2.2 entries 3.3 commit 2 round 1
    1: follower, term 3, leader 2
    1: members 1 2 3
    1: writes term 3 cut-from 3 3.3
    2>1 append term 3 prev 2.2 commit 2 round 2
    2>3 append term 3 prev 4.3 commit 4 round 2
    3>2 append-reply term 3 has 4.3 round 2
    1>2 append-reply term 3 has 3.3 round 2
    2>1 append term 3 prev 3.3 entries 4.3 commit 4
    1: writes 4.3
    1: applies 3.3 (noop)
    1: applies 4.3 x
    1>2 append-reply term 3 has 4.3
expect 1 conf 1 2 3
expect agree
