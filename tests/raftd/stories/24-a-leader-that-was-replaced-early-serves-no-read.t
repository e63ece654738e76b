# After its connections are reset, a live leader is replaced before it notices anything.  It cannot
# confirm a read, so it does not return the state from before its successor's write.
nodes 3
quiet campaign 1; quiet stabilize
quiet cut 1
disconnected 2 1; disconnected 3 1; quiet pass 10
    2: follower, term 2
    3: follower, term 2
quiet propose 2 x; quiet stabilize
expect 2 has x
expect 1 role leader
read 1; quiet stabilize
expect read 1 waits
heal; quiet pass 60
expect read 1 refused
