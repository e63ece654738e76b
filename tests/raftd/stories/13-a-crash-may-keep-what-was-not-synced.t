# After a failed or missing sync, the disk's content is unknown.  A node must not simply continue as
# a follower, and must be able to start without its unsynced writes.  raftd exits, has acknowledged
# nothing that depends on the write, and restarts correctly whether or not the write survived.
nodes 3
quiet campaign 1; quiet stabilize
propose 1 x
    1: writes 3.2
deliver 1>2
    1>2 append term 2 prev 2.2 entries 3.2 commit 2
    2: writes 3.2
queue
    1>3 append term 2 prev 2.2 entries 3.2 commit 2
crash 2 keep=0
    2: 1 unsynced writes are lost
restart 2
expect 2 last 2.2
quiet tick 1 50; quiet stabilize; quiet tick 1 50; quiet stabilize
expect agree

propose 1 y
    1: writes 4.2
quiet deliver 1>2
crash 2 keep=1
restart 2
expect 2 last 4.2
quiet tick 1 50; quiet stabilize; quiet tick 1 50; quiet stabilize
expect agree
