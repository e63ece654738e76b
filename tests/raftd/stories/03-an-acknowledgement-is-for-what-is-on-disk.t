# A follower that acknowledges entries before syncing them can crash, and then form a majority that
# lacks them.  In raftd a follower acknowledges only durable entries, and the leader counts itself
# by the same rule.  The leader may send an entry before syncing it (thesis, 10.2.1).
nodes 3
quiet campaign 1; quiet stabilize
propose 1 x
    1: writes 3.2
quiet drop 1>3

# The follower has the entry only in memory, so it sends no acknowledgement.  A crash loses it.
deliver 1>2
    1>2 append term 2 prev 2.2 entries 3.2 commit 2
    2: writes 3.2
queue
crash 2
    2: 1 unsynced writes are lost
expect 2 on-disk 2 1 2.2
restart 2

# Only the leader has synced the entry, and one of three nodes is not a majority.
persist 1
expect 1 commit 2
quiet tick 1 50
quiet drop 1>3
quiet stabilize
expect 1 commit 3
expect 2 has x
