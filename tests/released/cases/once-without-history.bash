# A slot of dlock --once whose failure is recorded nowhere.  cc249fb writes it.
exits_with 3 dlock --store "$PWD/locks" --once=365d bad sh -c 'exit 3'
