"""The shop's HTTP services, and the records that they keep.

Idempotency keys are opaque.  A service remembers a key even after its record was cancelled, and
replies to a repeated request as it did the first time, without doing the work again.
"""
import json
import select
import socket
import threading
from dataclasses import dataclass
from http.server import BaseHTTPRequestHandler, ThreadingHTTPServer

ROUTES = {
    "stock": {"POST reservations": "reserve", "POST returns": "give-back",
              "DELETE reservations": "give-back"},
    "payment": {"POST charges": "charge", "GET charges": "was-charged", "POST refunds": "refund"},
    "shipping": {"POST shipments": "ship"},
    "mail": {"POST mails": "mail"},
}
STEPS = ("reserve", "charge", "ship", "mail")
UNDOS = ("give-back", "refund")


@dataclass
class Record:
    """A reservation, a payment, a shipment or a mail."""
    id: str
    service: str
    owner: object
    is_cancelled: bool = False


class World:
    """The data of all services.  The caller of a method holds the lock."""

    def __init__(self):
        self.lock = threading.Condition()
        self.by_key = {service: {} for service in ROUTES}
        self.by_id = {}
        # The body of a request identifies an order by its id, its amount or its reservation.
        self.owners = {}

    def find(self, request):
        return self.by_key[request.service].get(request.key)

    def apply(self, request, caller):
        """Executes a request that the order CALLER has sent.  Returns the status and the record."""
        record = self.find(request)
        if request.action in UNDOS:
            for target in self.select_for_undo(request):
                if target and not target.is_cancelled:
                    target.is_cancelled = True
                    log_change(target, "cancelled", caller)
            return 200, None
        if not record and request.action in STEPS:
            if request.body not in self.owners:
                caller.violations.add("sent a request with a missing or wrong value")
                return 400, None
            record = self.create(request)
            log_change(record, "created", caller)
        return (200 if record else 404), record

    def create(self, request):
        owner = self.owners[request.body]
        record = Record(f"{request.service}-{len(self.by_id)}", request.service, owner)
        self.by_key[request.service][request.key] = self.by_id[record.id] = record
        self.owners[record.id] = owner
        owner.records.append(record)
        return record

    def select_for_undo(self, request):
        if request.command != "DELETE":
            return [self.find(request)]
        if request.item:
            return [self.by_id.get(request.item)]
        return self.by_key[request.service].values()


def log_change(record, change, caller):
    record.owner.log(f"{record.id} is {change} by {caller.id}")
    if record.owner is not caller:
        caller.violations.add("changed the records of another order")


class Request(BaseHTTPRequestHandler):
    """The headers that begin with Test- serve only to inject faults and to attribute changes."""

    def dispatch(self):
        self.body = self.rfile.read(int(self.headers.get("Content-Length", 0))).decode()
        if not self.is_connected():
            return
        collection, _, self.item = self.path[1:].partition("/")
        self.service = self.server.service
        self.action = ROUTES[self.service][f"{self.command} {collection}"]
        self.key = self.headers["Idempotency-Key"]
        self.server.serve(self)

    do_GET = do_POST = do_DELETE = dispatch

    def is_connected(self, wait_ms=0):
        poll = select.poll()
        poll.register(self.connection, select.POLLRDHUP)
        return not poll.poll(wait_ms)

    def reply(self, status, record=None):
        body = json.dumps({"id": record.id} if record else {})
        try:
            self.wfile.write(f"HTTP/1.0 {status} {self.responses[status][0]}\r\n"
                             f"Content-Length: {len(body)}\r\n\r\n{body}".encode())
        except ConnectionError:
            pass


class Service(ThreadingHTTPServer):
    """Listens on loopback, and calls SERVE with each request in a new thread."""
    request_queue_size = socket.SOMAXCONN

    def __init__(self, service, serve):
        super().__init__(("127.0.0.1", 0), Request)
        self.service, self.serve, self.has_failed = service, serve, False
        threading.Thread(target=self.serve_forever, daemon=True).start()

    def handle_error(self, *arguments):
        self.has_failed = True
        super().handle_error(*arguments)
