# A rate limit that stores the rules of its first and of its last caller.  7cdb036 writes it.
ratelimit check -s "$PWD/limits" -N api 1/h
ratelimit check -s "$PWD/limits" -N api --burst 2 --early 1h 2/h
