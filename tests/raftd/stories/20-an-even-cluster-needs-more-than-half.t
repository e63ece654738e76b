# Two of four nodes are not a majority, or both halves could act at once.  Commits and elections
# need three of four, so a fourth node tolerates no more failures than three nodes do.
nodes 4
quiet cut 1-3 1-4 2-3 2-4
quiet campaign 1; quiet stabilize
quiet campaign 3; quiet stabilize
expect no-leader
expect 1 term 1
quiet heal; quiet campaign 1; quiet stabilize
expect leader 1
quiet cut 1-3 1-4 2-3 2-4
propose 1 x; quiet stabilize
    1: writes 3.2
expect 1 commit 2
expect 2 last 3.2
