# Slots of dlock --once whose outcomes are only in the run history.  b2da2d5 writes them.
dlock --store "$PWD/locks" --once=365d good true
exits_with 3 dlock --store "$PWD/locks" --once=365d bad sh -c 'exit 3'
