# Node 1 is the only voter in its copy.  It could have added voters without the knowledge of
# learner 2, so the reply of 2 does not shorten its wait.
nodes 1
node 2
quiet campaign 1; quiet stabilize
quiet change 1 add 2; quiet beat 1 10
copy 1
crash 1
put-back 1
restart 1
quiet pass 1500
expect no-leader
quiet pass 4000
expect leader 1
expect agree 1 2
