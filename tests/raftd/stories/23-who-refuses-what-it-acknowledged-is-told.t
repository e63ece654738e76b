# The block device of node 3 is rolled back, which 3 cannot detect.  The leader detects it, because
# 3 rejects an append after an entry that it had acknowledged.  The leader notifies 3, and stops
# counting it.
nodes 3
quiet campaign 1; quiet stabilize
copy 3
quiet propose 1 x; quiet propose 1 y; quiet stabilize
quiet cut 2
crash 3
put-back 3 unnoticed
restart 3
unreachable 1 3
beat 1 1
    1>2 append term 2 prev 4.2 commit 4 round 2: lost
    1>3 append term 2 prev 4.2 commit 4 round 2
    3: follower, term 2, leader 1
    3>1 append-reply term 2 no, try 2.2 round 2
    1>3 forgot term 2 had 4.2
    3: follower, term 2
quiet pass 100
expect 1 peer 3 probe
heal
quiet pass 1000
expect agree
expect 3 has y
