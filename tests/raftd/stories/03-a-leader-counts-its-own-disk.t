# The leader sends an entry before syncing it, so its own copy does not count yet.  The entry is
# committed only when both followers have it.  After a crash, the leader may have fewer entries than
# its followers.
nodes 3
quiet campaign 1; quiet stabilize
hang 1
propose 1 x
    1: writes 3.2
stabilize
    1>2 append term 2 prev 2.2 entries 3.2 commit 2
    2: writes 3.2
    1>3 append term 2 prev 2.2 entries 3.2 commit 2
    3: writes 3.2
    2>1 append-reply term 2 has 3.2
    3>1 append-reply term 2 has 3.2
    1: applies 3.2 x
    1>2 append term 2 prev 3.2 commit 3
    2: applies 3.2 x
    1>3 append term 2 prev 3.2 commit 3
    3: applies 3.2 x
expect 1 commit 3
expect 1 on-disk 2 1 2.2

propose 1 y
    1: writes 4.2
drop 1>3
    1>3 append term 2 prev 3.2 entries 4.2 commit 3: lost
deliver 1>2
    1>2 append term 2 prev 3.2 entries 4.2 commit 3
    2: writes 4.2
persist 2
deliver 2>1
    2>1 append-reply term 2 has 4.2
expect 1 commit 3

# The leader crashes before syncing x and y.  Both followers have x, and node 2 also has y.
crash 1
    1: 2 unsynced writes are lost
quiet tick 3 300; quiet campaign 2; quiet stabilize 2 3
expect leader 2
restart 1
quiet tick 2 50; quiet stabilize
expect agree
expect 1 applied x y
