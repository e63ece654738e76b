# An isolated leader does not know that it has been replaced.  A read from its local state would
# miss writes that the new leader has acknowledged.  A majority must therefore confirm its
# leadership after the read was requested.
nodes 3
quiet campaign 1; quiet stabilize
quiet cut 1
quiet tick 3 300; quiet campaign 2; quiet stabilize 2 3
propose 2 y; quiet stabilize 2 3
    2: writes 4.3
expect 2 commit 4
expect 1 role leader
read 1
quiet stabilize 1
expect read 1 waits
quiet tick 1 300
expect read 1 refused
