# A new voter with an empty log increases the quorum without contributing to it (thesis, 4.2.1). If
# one of three nodes is slow and another is new, nothing is committed until the new node catches up.
# A member therefore starts as a learner, and can be promoted only when its log is complete and
# durable.
nodes 2
quiet campaign 1; quiet stabilize
quiet propose 1 a b c; quiet stabilize
node 3
change 1 add 3
    1: members 1 2 (3)
    1: writes 6.2
quiet stabilize 1 2
change 1 promote 3
    1: a learner is behind
expect said a learner is behind

# Entries that are only in memory do not count.
quiet hang 3; quiet stabilize
expect 3 last 6.2
expect 3 on-disk 0 0 0.0
change 1 promote 3
    1: a learner is behind
expect said a learner is behind
unhang 3
quiet stabilize
change 1 promote 3
    1: members 1 2 3 and before 1 2
    1: writes 7.2
quiet stabilize
expect 1 conf 1 2 3
