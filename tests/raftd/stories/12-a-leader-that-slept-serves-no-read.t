# A leader may be suspended (SIGSTOP, a hypervisor, a page fault on a dead disk), and its first
# event afterwards may be a read.
nodes 3
quiet campaign 1; quiet stabilize
quiet beat 1 2
# Meanwhile there is another leader.
quiet cut 1
sleep 1 5000
quiet tick 3 300; quiet campaign 2; quiet stabilize 2 3
expect 2 role leader
propose 2 x; quiet stabilize 2 3
    2: writes 4.3
read 1
expect read 1 waits
tick 1 0
    1: follower, term 2
    1: read 1 refused
expect read 1 refused
