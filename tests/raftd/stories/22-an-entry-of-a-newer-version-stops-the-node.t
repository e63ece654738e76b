# During an upgrade, an old node may get an entry that it does not support.  Skipping or guessing
# would make its state diverge silently.  The node stops and reports why, and continues from the
# same position after it is upgraded.
nodes 3
quiet campaign 1; quiet stabilize
forge append from=1 to=2 term=2 index=2 at-term=2 entry-term=2 version=2
    1>2 append term 2 prev 2.2 entries 3.2 commit 0, forged
    2: stops: entry 3: unsupported version 2 of type 2
expect 2 down
expect 2 on-disk 2 1 2.2
forge append from=1 to=3 term=2 index=2 at-term=2 entry-term=2 type=9
    1>3 append term 2 prev 2.2 entries 3.2 commit 0, forged
    3: stops: entry 3: unknown type 9
expect 3 down
