# Both remaining nodes are restored, from copies before and after the removal of node 3.  They wait
# for a possible leader, and then continue although 3 never replies.
nodes 3
quiet campaign 1; quiet stabilize
copy 2
quiet change 1 remove 3; quiet stabilize
quiet propose 1 x; quiet stabilize
copy 1
crash 1; crash 2; crash 3
put-back 1; put-back 2
restart 1; restart 2
quiet pass 1500
expect no-leader
quiet pass 4000
expect leader 1
expect 2 has x
