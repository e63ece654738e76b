# Node 3 voted for 1 in term 2, and is restored from a copy made before that vote.  If it now voted
# for 2 in the same term, there would be two leaders.  From the replies of both peers, node 3 learns
# that term 2 exists, and assumes that it has already voted in it.
nodes 3
copy 3
quiet campaign 1; quiet campaign 2
quiet deliver prevote; quiet deliver prevote-reply
quiet persist 1; quiet persist 2
quiet hold second 2>3 vote
quiet deliver 1>3 vote
quiet persist 3
quiet hold yes 3>1 vote-reply
crash 3
put-back 3
restart 3
tick 3 1
quiet deliver recall
deliver recall-reply
    1>3 recall-reply term 2 knows of 1.1
    2>3 recall-reply term 2 knows of 1.1
    3: follower, term 2
    3: writes term 2 vote 3
quiet persist 3; quiet tick 3 300
expect 3 on-disk 2 3 1.1
quiet release second
deliver 2>3 vote
    2>3 vote term 2 last 1.1
deliver 3>2
    3>2 vote-reply term 2 no
quiet release yes
deliver 3>1 vote-reply
    3>1 vote-reply term 2 yes
    1: leader, term 2
    1: writes 2.2
expect leader 1
