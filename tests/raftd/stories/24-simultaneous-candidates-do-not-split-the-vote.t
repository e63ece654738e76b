# The network is slow, so both followers request pre-votes before either request arrives.  If both
# were granted, each node would vote for itself.  The node with the higher id withdraws instead.
nodes 3
quiet campaign 1; quiet stabilize
crash 1
disconnected 2 1; disconnected 3 1; tick 10
    2: follower, term 2
    3: follower, term 2
    2: precandidate, term 2
    3: precandidate, term 2
deliver prevote
    2>1 prevote term 3 last 2.2: nobody is there
    2>3 prevote term 3 last 2.2
    3: follower, term 2
    2>1 prevote term 3 last 2.2: nobody is there
    2>3 prevote term 3 last 2.2
    2>1 prevote term 3 last 2.2: nobody is there
    2>3 prevote term 3 last 2.2
    3>1 prevote term 3 last 2.2: nobody is there
    3>2 prevote term 3 last 2.2
quiet stabilize
expect leader 2
expect 2 term 3
