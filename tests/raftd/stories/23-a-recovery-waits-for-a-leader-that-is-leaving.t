# Leader 1 removes itself, so the newest configuration does not name it.  It still counts the
# acknowledgements that 4 has lost.  The replies of 2 and 3 must not end the recovery of 4 at once.
nodes 4
quiet campaign 1; quiet stabilize
copy 4
quiet change 1 remove 1
quiet persist 1; quiet deliver 1>; quiet persist 2; quiet persist 3; quiet persist 4
quiet deliver >1; quiet deliver 1>
expect 2 conf 2 3 4
expect leader 1
quiet crash 4
put-back 4
restart 4
quiet cut 1-4; quiet tick 4 1; quiet deliver recall; quiet deliver recall-reply
quiet heal; quiet tick 1 50; quiet deliver 1>4
expect 4 leader 0

quiet pass 1000
expect agree 2 3 4
