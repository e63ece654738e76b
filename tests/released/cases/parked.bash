# Three events that the consumer "mail" has parked.  Written by 4507114 (0.3.0).
for n in 1 2 3; do evlog append -s store "order-$n" -q -t T -i same/id <<<"$n"; done
evlog consume -s store mail -- sh -c 'exit 65'
