# Events whose ids --id-from took from numbers as they were spelled.  Written by b2da2d5 (0.1.0).
printf '{"o":%s}\n' 1.0 2e0 3.10 3.1 >orders
evlog append -q -s store s -t T --id-from .o orders
