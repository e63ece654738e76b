# A pre-vote must not change any state.  If it resets the term's vote, or if replies to pre-votes
# and votes are confused, a node can vote twice.  In raftd the two have separate message types, each
# reply carries its request's number, and granting a pre-vote writes nothing.
nodes 3
quiet campaign 1; quiet deliver prevote; quiet deliver prevote-reply; quiet persist 1
deliver 1>3 vote
    1>3 vote term 2 last 1.1
    3: follower, term 2
    3: writes term 2 vote 1
persist 3
quiet drop 3>1; quiet drop 1>2; quiet crash 1
expect 3 vote 1

# Node 3 refuses a pre-vote for term 2, in which it has voted, and grants one for term 3.  Its state
# does not change.
campaign 2; deliver 2>3 prevote
    2: precandidate, term 1
    2>3 prevote term 2 last 1.1
expect 3 vote 1
expect 3 on-disk 2 1 1.1
deliver 3>2
    3>2 prevote-reply term 2 no
    2: follower, term 2
    2: writes term 2
campaign 2; deliver 2>3 prevote
    2: precandidate, term 2
    2>3 prevote term 3 last 1.1
expect 3 vote 1
expect 3 term 2
expect 3 on-disk 2 1 1.1

# The reply arrives twice.  The duplicate belongs to the finished pre-vote, and is not a vote.
hold again 3>2 prevote-reply
    3>2 prevote-reply term 3 yes: held
quiet release again; deliver 3>2 prevote-reply
    3>2 prevote-reply term 3 yes
    2: candidate, term 3
    2: writes term 3 vote 2
expect 2 role candidate
quiet persist 2
quiet release again; deliver 3>2 prevote-reply
    3>2 prevote-reply term 3 yes
    2: dropped: stale
expect said stale
expect 2 role candidate
