# A time limit, retries, a circuit breaker and a rate limit around one call.
page=docs/guard/README.md quote='deadline 5m -- backoff -n 5 -- breaker -N api -- ratelimit -N api'
tool='deadline 5m -- backoff -n 2 --delay 10ms -- breaker -N "$name" --'
tool+=' ratelimit -N "$name" 10/s -- deadline 4m --'
