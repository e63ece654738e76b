"""An HTTP proxy in front of an S3 server, which logs requests and makes some of them fail.

usage: s3_proxy.py HOST:PORT [CERTIFICATE KEY]

It uses these files in the current directory:

    s3_proxy.port  gets the port on which the proxy listens, with TLS if it has a certificate
    s3_requests    gets the method, target, fault and access key of each request
    s3_faults      has lines "METHOD FAULT"; the first line for a request's method is used up
    s3_fault_rate  has the share of all other requests that get a random fault
    s3_modes       has the modes that are in effect, separated by white space

A fault is "pass", an HTTP status, or one of these words:

    lose   the server executes the request, but the connection is closed without a reply
    fail   the server executes the request, but the reply is 503
    late   the connection is closed at once, and the server gets the request a second later
    cut    only half of the reply's body is sent
    blind  the reply is 200, even if the condition of the write has failed

A mode imitates another server:

    bare-etag      If-Match with quotes gets 412 (Ceph 16, DigitalOcean)
    quoted-etag    If-Match without quotes gets 412
    ignore-bare    If-Match without quotes always gets 200
    no-conditions  a conditional write gets 501 (Backblaze)
    signed-type    a Content-Type that is not signed gets 403 (Ceph 19)
    object-lock    a write without Content-MD5 gets 400 (AWS with Object Lock)
    throttle       a write within a second of the last one to its object gets 429 (R2)
    not-atomic     If-Match gets 200 with any ETag that has matched before
    failing-race   a write that is the first request of its connection gets 403
    clock-ahead    the Date of replies is ten minutes ahead
"""

import email.utils
import http.client
import http.server
import os
import random
import ssl
import sys
import threading
import time

RANDOM_FAULTS = ["lose", "fail", "late", "409", "429", "503"]
lock = threading.Lock()
dice = random.Random(66)
last_writes = {}
used_etags = set()


def read_file(name):
    try:
        with open(name, encoding="ascii") as file:
            return file.read()
    except FileNotFoundError:
        return ""


def choose_fault(method):
    lines = read_file("s3_faults").splitlines(keepends=True)
    for i, line in enumerate(lines):
        if line.split()[0] == method:
            with open("s3_faults", "w", encoding="ascii") as file:
                file.writelines(lines[:i] + lines[i + 1 :])
            return line.split()[1]
    if dice.random() < float(read_file("s3_fault_rate") or 0):
        return dice.choice(RANDOM_FAULTS)
    return "pass"


class Handler(http.server.BaseHTTPRequestHandler):
    protocol_version = "HTTP/1.1"
    disable_nagle_algorithm = True
    is_first_request = True

    def log_message(self, *_):
        pass

    def imitate_write(self):
        """Returns the fault that the modes prescribe for this PUT, or None."""
        etag = self.headers.get("If-Match", "")
        is_quoted = etag.startswith('"')
        is_signed = "content-type" in self.headers.get("Authorization", "")
        rules = {
            "bare-etag": (is_quoted, "412"),
            "quoted-etag": (etag and not is_quoted, "412"),
            "ignore-bare": (etag and not is_quoted, "blind"),
            "no-conditions": (etag or "If-None-Match" in self.headers, "501"),
            "signed-type": ("Content-Type" in self.headers and not is_signed, "403"),
            "object-lock": ("Content-MD5" not in self.headers, "400"),
            "throttle": (time.monotonic() < last_writes.get(self.path, 0) + 1, "429"),
            "not-atomic": (etag.strip('"0') and etag in used_etags, "blind"),
            "failing-race": (self.is_first_request and etag.strip('"0'), "403"),
        }
        for mode in read_file("s3_modes").split():
            applies, fault = rules.get(mode, (False, None))
            if applies:
                return fault
        last_writes[self.path] = time.monotonic()
        used_etags.add(etag)
        return None

    def forward(self, body):
        server = http.client.HTTPConnection(sys.argv[1])
        del self.headers["Expect"]
        server.request(self.command, self.path, body, dict(self.headers))
        reply = server.getresponse()
        result = reply.status, reply.getheaders(), reply.read()
        server.close()
        return result

    def reply(self, status, headers, body, is_cut=False):
        self.send_response_only(status)
        for name, value in headers:
            if name == "Date" and "clock-ahead" in read_file("s3_modes"):
                value = email.utils.formatdate(time.time() + 600, usegmt=True)
            if name.lower() not in ("content-length", "transfer-encoding", "connection"):
                self.send_header(name, value)
        self.send_header("Content-Length", str(len(body)))
        self.end_headers()
        self.wfile.write(body[: len(body) // 2] if is_cut else body)

    def handle_request(self):
        body = self.rfile.read(int(self.headers.get("Content-Length", 0)))
        key = self.headers.get("Authorization", "=-").split("=")[1].split("/")[0]
        with lock, open("s3_requests", "a", encoding="ascii") as log:
            fault = choose_fault(self.command)
            if fault == "pass" and self.command == "PUT":
                fault = self.imitate_write() or fault
            self.is_first_request = False
            print(self.command, self.path, fault, key, file=log)
        self.close_connection = fault in ("lose", "late", "cut")
        if fault == "late":
            threading.Timer(1, self.forward, [body]).start()
        elif fault.isdigit():
            self.reply(int(fault), [], b"")
        else:
            result = self.forward(body)
            if fault == "blind":
                result = (200, [], b"")
            if fault != "lose":
                self.reply(*((503, [], b"") if fault == "fail" else result), fault == "cut")

    do_GET = do_PUT = do_POST = do_DELETE = handle_request


def main():
    http.server.ThreadingHTTPServer.request_queue_size = 128
    server = http.server.ThreadingHTTPServer(("127.0.0.1", 0), Handler)
    if len(sys.argv) > 2:
        context = ssl.SSLContext(ssl.PROTOCOL_TLS_SERVER)
        context.load_cert_chain(sys.argv[2], sys.argv[3])
        server.socket = context.wrap_socket(server.socket, server_side=True)
    with open("s3_proxy.new", "w", encoding="ascii") as file:
        print(server.server_address[1], file=file)
    os.rename("s3_proxy.new", "s3_proxy.port")
    server.serve_forever()


main()
