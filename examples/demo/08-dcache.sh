#!/bin/bash
# A hundred clients request the same page from a slow server at once, and the server receives one
# request. After the server dies, the clients still get the cached result.
set -u

# shellcheck source=/dev/null
. "$(dirname "$0")/show.sh"
part 'A hundred clients and one slow server'
export DCACHE_STORE=$PWD/cache

# The server logs each request and takes half a second to reply.
perl -MIO::Socket::INET -e '
	my $s = IO::Socket::INET->new(Listen => 200, LocalAddr => "127.0.0.1") or die;
	open(F, ">", "port.new"); print F $s->sockport; close(F); rename("port.new", "port");
	for (my $n = 1; my $c = $s->accept; $n++) {
		while (my $line = <$c>) { last if $line =~ /^\r?$/ }
		open(R, ">>", "requests"); print R "GET\n"; close(R);
		select(undef, undef, undef, 0.5);
		my $text = "1 EUR = 1.1" . $n . " USD\n";
		printf $c "HTTP/1.1 200 OK\r\nContent-Length: %d\r\nConnection: close\r\n\r\n%s",
		    length($text), $text;
		close($c);
	}' &
server=$!
disown
trap 'kill "$server" 2>/dev/null; rm -rf "$PWD"' EXIT
until [ -e port ]; do sleep 0.02; done
url=http://127.0.0.1:$(<port)/rates

# ask_all TTL: runs a hundred clients at once and counts their distinct results.
ask_all() {
	local pids=() i
	for ((i = 0; i < 100; i++)); do
		dcache run "$1" --stale 1d -- curl -fsS "$url" >"answer.$i" 2>"said.$i" &
		pids+=($!)
	done
	wait "${pids[@]}"
	cat answer.* | sort | uniq -c
}

say "The server takes half a second to reply:"
show "curl -fsS $url"
rm requests

say "A hundred clients run this at once: dcache run 5m --stale 1d -- curl -fsS $url"
show "ask_all 5m"
say "Count the requests that the server received:"
show "wc -l <requests"

say "The server dies. With a TTL of 0 the cached result is stale, but --stale falls back to it:"
kill "$server"
show "curl -fsS $url" 7
show "dcache run 0 --stale 1d -- curl -fsS $url"
say "Another hundred clients all get the stale result:"
show "ask_all 0"

say "A deployment has changed the rates, so remove the old result from the cache:"
show "dcache forget -- curl -fsS $url"
show "dcache run 0 --stale 1d -- curl -fsS $url" 7

shown 'A hundred clients caused one request, and still got a result when the server was down.'
