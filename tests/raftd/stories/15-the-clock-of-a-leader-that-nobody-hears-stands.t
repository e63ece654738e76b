# An isolated leader continues briefly without knowing that it was replaced.  If its clock kept
# running and an entry with that time were committed, sessions that had been renewed elsewhere would
# expire.  The clock therefore runs at most one election timeout past the last contact with a
# majority.
nodes 3
quiet campaign 1; quiet stabilize
quiet beat 1 6
expect 1 clock 300
# The leader is isolated and suspended for ten minutes.
quiet cut 1
sleep 1 600000
propose 1 x
    1: writes 3.2
tick 1 0
    1: follower, term 2
expect 1 role follower
expect 1 clock 600
