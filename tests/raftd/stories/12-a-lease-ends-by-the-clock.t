# A suspended process may not notice that its lease has expired.  raftd uses a clock that keeps
# running meanwhile.  The lease starts when the confirmed heartbeat was *sent*, and is shortened to
# allow for faster clocks on other nodes (drift, in millionths).
nodes 3 lease=1 drift=100000
quiet campaign 1; quiet stabilize
quiet beat 1 4
# A heartbeat is sent at the end of these 50 ms, and its reply takes 40 ms.
quiet tick 1 50
quiet deliver 1>2; quiet deliver 1>3
quiet cut 1-3; quiet tick 1 40
quiet drop 3>1; quiet deliver 2>1
# The lease is 300 ms less 10%, from the time of sending: it holds 229 ms from now, but not 231.
quiet cut 1
quiet tick 1 229
read 1
    1: read 1 granted at 2
expect read 1 granted
quiet tick 1 2
read 1
expect read 2 waits
