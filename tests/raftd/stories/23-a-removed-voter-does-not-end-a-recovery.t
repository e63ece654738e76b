# Node 1 is restored from a copy in which 1 and 2 are the voters.  Since then, 2 was removed, and 3
# and 4 have joined.  Node 2 knows only the start of its removal.  If its reply ended the recovery
# at once, 1 and 2 could elect a leader that lacks the committed entry x.
nodes 2
node 3; node 4
quiet campaign 1; quiet stabilize
copy 1
quiet change 1 remove 2
quiet persist 1; quiet deliver 1>2; quiet persist 2; quiet deliver 2>1
quiet cut 2; quiet stabilize
expect 2 conf 1 (2) and before 1 2
quiet change 1 add-promote 3, add-promote 4; quiet beat 1 10
expect 1 conf 1 3 4
quiet propose 1 x; quiet stabilize
quiet transfer 1 3; quiet stabilize
crash 1
put-back 1
restart 1
quiet heal; quiet cut 1-3 1-4 2-3 2-4
quiet pass 1500
expect 2 term 2

# The wait continues for as long as 1 receives messages from a leader that it cannot query.
quiet heal; quiet cut 1>3 1-4 2-3 2-4
quiet pass 6000
expect 1 term 2

quiet heal; quiet pass 1000
expect 1 has x
expect agree 1 3 4
