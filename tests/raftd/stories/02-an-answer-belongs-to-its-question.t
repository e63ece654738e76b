# A late reply to an earlier request of the same type and term must not count for the current
# request, because it may be out of date.  Each round of requests therefore has a number.
nodes 3
campaign 1
    1: precandidate, term 1
quiet drop 1>2; quiet deliver 1>3
hold late 3>1
    3>1 prevote-reply term 2 yes: held
# Node 1 gets no reply in time, and starts a new round.
quiet tick 1 600; quiet drop
expect 1 role precandidate
release late
deliver 3>1
    3>1 prevote-reply term 2 yes
    1: dropped: stale
expect said stale
expect 1 role precandidate
expect 1 term 1
