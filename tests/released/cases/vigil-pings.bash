# A server with jobs that report by ping.  The jobs open and bare have unfinished runs, of which the
# first has a run id in upper case and has logged a line.  b2da2d5 (0.1.0) writes it.
# shellcheck shell=bash
rid=0B3DFF70-2A5B-4D0F-9D4C-6A4E6D5B8A11
vigil serve -s server --listen 127.0.0.1:0 --port-file port 2>/dev/null &
daemons+=($!)
wait_for 60 test -s port
at=http://127.0.0.1:$(<port)/ping/key
curl -fsS "$at/plain" "$at/open/start?rid=$rid" "$at/bare/start"
curl -fsS "$at/open/log?rid=$rid" -d before
end_daemons
rm port
