# A node that restarts at once has forgotten its leader, which may be alive.  It therefore ignores
# candidates for an election timeout.
nodes 3
quiet campaign 1; quiet stabilize
quiet tick 1 50; quiet stabilize
quiet cut 1
crash 2; restart 2
# Node 3 times out and requests a pre-vote.
quiet campaign 3; deliver 3>2
    3>2 prevote term 3 last 2.2
    2: dropped: the leader lives
expect said the leader lives
quiet tick 2 300
quiet campaign 3; quiet stabilize
expect leader 3
