#!/bin/bash
# Retries requests to a server that fails most of the time, and stops calling the server when it is
# down.
set -u

# shellcheck source=/dev/null
. "$(dirname "$0")/show.sh"
part 'Retries and a circuit breaker for an unreliable server'
export BREAKER_STORE=$PWD/breakers

# The server replies to every third request with 200, and to the others with 503.
perl -MIO::Socket::INET -e '
	my $s = IO::Socket::INET->new(Listen => 9, LocalAddr => "127.0.0.1") or die;
	open(F, ">", "port.new"); print F $s->sockport; close(F); rename("port.new", "port");
	for (my $n = 1; my $c = $s->accept; $n++) {
		while (my $line = <$c>) { last if $line =~ /^\r?$/ }
		my ($status, $text) = $n % 3 ? ("503 busy", "") : ("200 OK", "order 42 is paid\n");
		printf $c "HTTP/1.1 %s\r\nContent-Length: %d\r\nConnection: close\r\n\r\n%s",
		    $status, length($text), $text;
		close($c);
	}' &
server=$!
disown
trap 'kill "$server" 2>/dev/null; rm -rf "$PWD"' EXIT
until [ -e port ]; do sleep 0.02; done
url=http://127.0.0.1:$(<port)/

say "A server that fails two times out of three:"
show "curl -fsS $url" 22
show "curl -fsS $url" 22

say "backoff retries the command, and prints only the output of the final attempt:"
show "backoff --delay 0.1 -- curl -fsS $url"
show "backoff --delay 0.1 --status-fd 1 -- curl -fsS $url"

say "Now the server is down. After three consecutive failures, breaker stops calling it and can" \
    "run a fallback command instead:"
kill "$server"
for _ in 1 2 3; do
	show "breaker -N shop --in-a-row 3 -- curl -fsS $url" 7
done
show "breaker -N shop --else 'echo \"cached reply: order 42 is paid\"' -- curl -fsS $url"
show "breaker status"

say "Combine retries, the breaker and a one-minute deadline. The breaker is open, so the" \
    "command fails immediately:"
show "deadline 1m -- backoff -n 3 --delay 0.1 --on 7 -- breaker -N shop -- curl -fsS $url" 75

shown 'backoff, breaker and deadline add retries, a circuit breaker and a timeout to any command.'
