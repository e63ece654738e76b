# A restarted node must not use the configuration at its commit index.  The correct configuration is
# the last one in the log, whether or not it is committed.
nodes 3
quiet campaign 1; quiet stabilize
change 1 remove 3
    1: members 1 2 (3) and before 1 2 3
    1: writes 3.2
quiet deliver 1>2; quiet persist 2; quiet drop
expect 2 conf 1 2 (3) and before 1 2 3
crash 2; restart 2
expect 2 conf 1 2 (3) and before 1 2 3
