"""Injects the faults of an order while a service handles its requests.

Requests trigger the faults, so that they hit a running step on a machine of any speed.
"""
import os
import signal
import time
from contextlib import ExitStack, suppress
from pathlib import Path

from orders import KILLS, OPERATIONS
from services import STEPS, UNDOS


class Injector:
    def __init__(self, shop, timeout_ms):
        self.delay_max_seconds = 4 * timeout_ms / 1000
        self.shop, self.world = shop, shop.world
        self.open_requests = 0
        self.is_flushing = False

    def serve(self, request):
        order = self.shop.orders[request.headers["Test-Order"]]
        if order.is_script:
            order.check_caller(request.action, request.headers["Test-Caller"])
        with self.world.lock:
            if not request.is_connected():
                return
            self.open_requests += 1
            planned = order.faults[request.action]
            fault = planned.pop(0) if planned else None
            # A service cannot refuse a request that it has already executed.
            if fault == "refused" and request.action in STEPS and self.world.find(request):
                fault = None
        order.log(f"{request.command} {request.path} key={request.key} body={request.body}"
                  + (f" [{fault}]" if fault else ""))
        try:
            if fault in KILLS + OPERATIONS:
                self.interrupt(request, order, fault)
            else:
                self.respond(request, order, fault)
        finally:
            with self.world.lock:
                self.open_requests -= 1
                self.world.lock.notify_all()

    def flush(self):
        """Completes the delayed requests, and waits until no request is open."""
        with self.world.lock:
            self.is_flushing = True
            self.world.lock.wait_for(lambda: not self.open_requests)
            self.is_flushing = False

    def execute(self, request, order):
        """Drops the request of a dead client, because no saga could order it before the undo."""
        with self.world.lock:
            if not request.is_connected():
                return 408, None
            if request.action in UNDOS:
                order.undo_counts[request.service] += 1
            if request.command == "DELETE":
                self.shop.count("undo by URL")
            elif request.action == "was-charged":
                self.shop.count("check")
            elif request.action in STEPS and self.world.find(request):
                self.shop.count("repeated key")
            return self.world.apply(request, order)

    def delay(self, request, order, undo_count):
        """Holds a request until after the next undo, when a surviving client does the most harm."""
        deadline = time.monotonic() + self.delay_max_seconds
        while order.undo_counts[request.service] == undo_count and not self.is_flushing:
            if not request.is_connected(wait_ms=20) or time.monotonic() > deadline:
                return

    def respond(self, request, order, fault):
        if fault:
            self.shop.count(fault)
        if fault in ("refused", "unavailable"):
            request.reply(403 if fault == "refused" else 503)
            return
        if fault == "delayed":
            self.delay(request, order, order.undo_counts[request.service])
        result = self.execute(request, order)
        if fault == "reply lost":
            self.delay(request, order, order.undo_counts[request.service])
        elif fault != "connection broken":
            request.reply(*result)

    def interrupt(self, request, order, fault):
        """Kills processes or acts as the operator, before or after the request takes effect."""
        result = self.execute(request, order) if order.random.random() < 0.6 else None
        undo_count = order.undo_counts[request.service]
        if fault == "deploy":
            if self.shop.allows_live_deploys:
                self.shop.deploy()
                self.shop.count(fault)
        elif fault in OPERATIONS:
            self.shop.cancel(order, fault)
        elif self.kill(request, fault):
            kind = "on-rollback script" if order.uses_on_rollback else "script"
            self.shop.count(f"{kind}: {fault}" if order.is_script else fault)
        if order.random.random() < 0.5:
            self.delay(request, order, undo_count)
        request.reply(*(result or self.execute(request, order)))

    def kill(self, request, fault):
        """Returns false if the target does not exist, as when an HTTP step has no client."""
        with ExitStack() as stack:
            clients, sagaruns = open_ancestors(int(request.headers.get("Test-Pid", 0)), stack)
            if not sagaruns or not request.is_connected():
                return False
            runner = [process for process in sagaruns if process[0] in self.shop.processes]
            targets = {"client killed": clients[:1], "supervisor killed": sagaruns[:1],
                       "sagarun killed": runner, "sagarun terminated": runner,
                       "all killed": (clients + sagaruns)[::-1]}[fault]
            number = signal.SIGTERM if fault == "sagarun terminated" else signal.SIGKILL
            for pid, pidfd in targets:
                self.shop.expect_signal(pid)
                with suppress(ProcessLookupError):
                    signal.pidfd_send_signal(pidfd, number)
            return bool(targets)


def open_ancestors(pid, stack):
    """Returns the client's and sagarun's processes from PID upwards, as lists of (pid, pidfd).

    Only the shop's processes run in its directory, so the search never reaches a foreign process,
    such as the new parent of an orphan.
    """
    clients, sagaruns = [], []
    with suppress(OSError):
        while pid > 1 and pid != os.getpid():
            pidfd = os.pidfd_open(pid)
            stack.callback(os.close, pidfd)
            proc = Path(f"/proc/{pid}")
            if not (proc / "cwd").samefile("."):
                break
            is_sagarun = (proc / "exe").readlink().name == "sagarun"
            (sagaruns if is_sagarun else clients).append((pid, pidfd))
            pid = int((proc / "stat").read_text().rpartition(")")[2].split()[1])
    return clients, sagaruns
