# A firewall resets the connections of a leader that is alive and serves reads under its lease.  An
# early election would make those reads stale, so followers with leases wait for the timeout.
nodes 3 lease=1
quiet campaign 1; quiet stabilize
quiet cut 1
disconnected 2 1; disconnected 3 1; quiet pass 250
expect 2 term 2
expect 3 term 2
read 1
    1: read 1 granted at 2
expect read 1 granted
