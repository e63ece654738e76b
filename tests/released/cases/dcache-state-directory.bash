# A dcache store directly in $STATE_DIRECTORY, with a value, a counter and a tagged result.  Written
# by b2da2d5; later releases up to 0.5.0 kept using such a store.
export STATE_DIRECTORY=$PWD/service
mkdir -m 700 service
dcache set greeting 0 hello
dcache incr visits 41 >/dev/null
dcache run --key rates --tag money 3650d -- echo 1.09 >/dev/null
