# A store of span with the trace "sent", which a collector has accepted, and the trace "unsent".
# Written by b2da2d5.
export SPAN_STORE=$PWD/traces
python3 -c '
import http.server as h
class Collector(h.BaseHTTPRequestHandler):
    def do_POST(self):
        self.rfile.read(int(self.headers["Content-Length"]))
        self.send_response(200)
        self.end_headers()
server = h.HTTPServer(("127.0.0.1", 0), Collector)
print(server.server_port, flush=True)
server.handle_request()' >/srv/port &
daemons+=($!)
wait_for 60 test -s /srv/port
span run sent -- true
span send "http://127.0.0.1:$(</srv/port)"
span run unsent -- true
