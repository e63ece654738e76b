# Nodes 1 and 3 acknowledge an entry.  Then 3 is restored from an older copy while 1 is down, so 2
# and 3 form a majority without the entry.  A vote from 3 would lose the entry, so 3 abstains until
# 1 returns and it can catch up.
nodes 3
quiet campaign 1; quiet stabilize
copy 3
cut 2
quiet propose 1 paid; quiet stabilize
expect 1 has paid
crash 1; crash 3
put-back 3
restart 3
heal
quiet tick 1000; quiet stabilize
campaign 2
deliver 2>3
    2>3 prevote term 3 last 2.2
    3: dropped: not sure of itself
quiet pass 2000
expect no-leader
status
    1: down
    2: precandidate term 2 vote 1 commit 2 log 1 2
    3: follower term 2 vote 1 commit 0 log 1 2
restart 1
quiet pass 3000
expect agree
expect 3 has paid
