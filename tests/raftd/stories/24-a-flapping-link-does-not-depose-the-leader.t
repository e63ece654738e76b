# A closed connection does not prove that the leader is dead.  The nodes that are still connected
# ignore the pre-vote, and the next heartbeat ends the campaign.
nodes 3
quiet campaign 1; quiet stabilize
disconnected 2 1; tick 1; stabilize
    2: follower, term 2
    2: precandidate, term 2
    2>1 prevote term 3 last 2.2
    1: dropped: the leader lives
    2>3 prevote term 3 last 2.2
    3: dropped: the leader lives
quiet pass 60
expect 2 leader 1
# Node 2 has reconnected, so it does not support node 3.
disconnected 3 1; tick 10; stabilize
    3: follower, term 2
    3: precandidate, term 2
    3>1 prevote term 3 last 2.2
    1: dropped: the leader lives
    3>2 prevote term 3 last 2.2
    2: dropped: the leader lives
quiet pass 60
quiet cut 1-2; disconnected 2 1; disconnected 1 2; quiet pass 1000
    2: follower, term 2
heal; quiet pass 60
expect leader 1
expect 1 term 2
expect 2 leader 1
