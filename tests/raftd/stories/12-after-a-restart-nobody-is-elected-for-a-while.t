# A node that confirms a lease and then restarts at once has forgotten its leader.  If it voted, a
# second leader could be elected during the lease.  A node therefore ignores candidates for an
# election timeout after it starts.
nodes 3 lease=1
quiet campaign 1; quiet stabilize
quiet tick 1 50; quiet stabilize
quiet cut 1
crash 2; restart 2
# Node 3 times out and requests a pre-vote.
quiet campaign 3; deliver 3>2
    3>2 prevote term 3 last 2.2
    2: dropped: the leader lives
expect said the leader lives
read 1
    1: read 1 granted at 2
expect read 1 granted
quiet tick 2 300
quiet campaign 3; quiet stabilize
expect leader 3
