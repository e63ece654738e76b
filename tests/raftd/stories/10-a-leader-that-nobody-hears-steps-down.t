# Check-quorum (thesis, 6.2): a leader without replies from a majority for an election timeout
# cannot know that it still leads.  It steps down, so that its clients get an error instead of
# waiting.
nodes 3
quiet campaign 1; quiet stabilize
quiet cut 1
quiet tick 1 250
expect 1 role leader
tick 1 50
    1: follower, term 2
expect 1 role follower
propose 1 x
    1: not the leader
expect said not the leader
