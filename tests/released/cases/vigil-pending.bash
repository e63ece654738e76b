# A host and a server whose slow receivers have not accepted the alerts for the jobs one and two.
# The fast receiver has accepted both.  59a4223 (0.2.0) writes it.
# shellcheck shell=bash
install -m 600 /dev/null receivers
printf '%s\n' 'command test -e up && cat >>slow' 'command cat >>fast' >receivers

for job in one two; do
	exits_with 1 vigil run -s host "$job" 24h -- false
	vigil check -s host --no-host --receivers receivers
done
rm fast

has_idle_cursor() {
	evlog -s server/server/messages cursor ls --json | jq -se 'any(.lag | tonumber == 0)'
}

VIGIL_RECEIVERS=$PWD/receivers vigil serve -s server --listen 127.0.0.1:0 --port-file port \
    --gather 0 --notify 'test -e up && cat >>option' 2>/dev/null &
daemons+=($!)
wait_for 60 test -s port
for job in one two; do
	curl -fsS "http://127.0.0.1:$(<port)/ping/key/$job/fail"
	wait_for 60 grep -qs "^$job" fast
done
wait_for 60 has_idle_cursor
end_daemons
rm fast port
