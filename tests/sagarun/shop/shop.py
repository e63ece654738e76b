"""Runs orders through sagarun, and checks the records of the shop's services.

usage: shop.py NEW_DIRECTORY SEED ORDERS TIMEOUT_MS

SAGARUN_STORE names an empty store.  If SHOP_OUTAGE is set, that shell command runs every few
seconds; it makes the store's server unavailable for a short time.  In each round the operator
handles the failed orders, new orders arrive, all sagas run as far as they can, and all orders are
checked.  Exits with status 1 after a violation, and otherwise with status 75 if a fault, verb or
outcome was too rare.

For every five of the ORDERS, two further orders run as scripts, with steps or with on-rollback.
The shipped cron line for sagarun runs all the time.
"""
import itertools
import json
import os
import re
import shlex
import signal
import subprocess
import sys
import tempfile
import threading
import time
from collections import Counter
from concurrent.futures import ThreadPoolExecutor
from pathlib import Path

from definitions import make_version
from faults import Injector
from orders import FAULTS, INTERRUPTIONS, generate_orders, generate_script_orders
from scripts import CONFLICT, complete_script
from services import ROUTES, Service, World

WORKERS, SLOTS, PARALLEL_RUNS = 2, 10, 22
ROUND_ORDERS_MAX = 500
REPAIR_ROUNDS = 2
DEADLINE_SECONDS = 300
SAGA_STATUSES = (0, 1, 3, 4, 75)
JOB_STATUSES = (0, 1, 3)  # The statuses of a worker that has left no job.
NO_SERVER_STATUSES = (69, 75)
OUTAGE_GAP_SECONDS = 4
CRON_GAP_SECONDS = 1
CRON_FILE = Path(__file__).resolve().parents[3] / "share/cron/shoal"
CRON_LINE = re.search(r"^[* ]+root +(.*sagarun resume --due.*)", CRON_FILE.read_text(), re.M)[1]
SCRIPT_EVENTS = tuple(f"script: {fault}" for fault in INTERRUPTIONS) + (
    "script with id committed", "script without id committed", "script without id undone",
    "script without id recovered")
REQUIRED_EVENTS = FAULTS + SCRIPT_EVENTS + tuple(f"on-rollback {e}" for e in SCRIPT_EVENTS) + (
    "changed step refused", "removed step refused", "generated id continued",
    "cron reported a script",
    "retry", "resume", "resume --all", "submit --again", "submit --failed", "gc", "check",
    "undo by URL", "repeated key", "status 124", "status 137", "timed out",
    "job committed", "job undone", "job stuck", "run committed", "run undone", "run stuck")
REQUIRED_SHARES = {"committed": 0.25, "undone": 0.1, "stuck": 0.03}


class Shop:
    def __init__(self, timeout_ms):
        self.timeout = f"{timeout_ms}ms"
        self.orders = {}
        self.events = Counter()
        self.errors = Counter()
        self.lock = threading.RLock()
        # Without this lock, gc could remove a saga that cron has ended before its outcome is read.
        self.cron_lock = threading.Lock()
        self.processes = {}
        self.closing = threading.Event()
        self.is_available = threading.Event()
        self.is_available.set()
        self.version = 0
        self.allows_live_deploys = False
        self.old_versions = []
        self.world = World()
        self.injector = Injector(self, timeout_ms)
        self.services = [Service(name, self.injector.serve) for name in ROUTES]
        for service in self.services:
            os.environ[f"{service.service.upper()}_PORT"] = str(service.server_port)
        os.environ["CLIENT_TIMEOUT"] = str(timeout_ms / 1000)
        Path("order.json").write_text(make_version(0, self.timeout))

    def count(self, event, times=1):
        with self.lock:
            self.events[event] += times

    def cause_outages(self, command):
        while not self.closing.wait(OUTAGE_GAP_SECONDS):
            self.is_available.clear()
            self.count("outage")
            subprocess.run(command, shell=True, executable="bash", check=True)
            self.is_available.set()

    def run_cron_line(self):
        """Cron can reach the services, because it may continue the sagas of order.json."""
        killed = (128 + signal.SIGKILL,)
        cron = self.run(f"sh -c {shlex.quote(CRON_LINE)}", SAGA_STATUSES + killed,
                        variables={"SHOP_CALLER": "cron"})
        self.count("cron reported a script", cron.messages.count("repeat its command line"))

    def run_cron(self, stop):
        while not stop.wait(CRON_GAP_SECONDS):
            with self.cron_lock:
                self.run_cron_line()

    def run(self, command, statuses=(0,), order=None, variables=None):
        """Returns the ended process.  A status that is not in STATUSES fails the test.

        A command that finds no server at its start fails at once, so it is repeated.  A run without
        an id is left to the caller, because it may have committed."""
        while True:
            outages = self.events["outage"]
            self.is_available.wait()
            process = self.start_and_wait(command, variables or {})
            status = process.returncode
            if outages == self.events["outage"] or process.is_signalled or not (
                    status in NO_SERVER_STATUSES or command.startswith("shoal doctor")):
                break
            if "--recover" in process.args:
                statuses += NO_SERVER_STATUSES
                break
        was_killed = process.is_signalled and -status in (signal.SIGTERM, signal.SIGKILL)
        if status not in statuses and not was_killed:
            with self.lock:
                self.errors[f"{' '.join(process.args[:2])} exited with status {status}"] += 1
                print(f"{command}: status {status}\n{process.messages}")
        if order:
            order.log(f"{command}: status {status}\n{process.messages}".rstrip())
        return process

    def start_and_wait(self, command, variables):
        """The output goes to files, because a pipe would wait for the steps that survive a kill."""
        with tempfile.TemporaryFile("a+") as stdout, tempfile.TemporaryFile("a+") as stderr:
            with self.lock:
                if self.closing.is_set():
                    sys.exit(1)
                process = subprocess.Popen(shlex.split(command), stdout=stdout, stderr=stderr,
                                           env={**os.environ, **variables})
                process.is_signalled = False
                self.processes[process.pid] = process
            process.wait(timeout=DEADLINE_SECONDS)
            stdout.seek(0)
            stderr.seek(0)
            process.output, process.messages = stdout.read(), stderr.read()
        with self.lock, open("stderr", "a") as log:
            log.write(process.messages)
            del self.processes[process.pid]
        return process

    def read_json(self, command, statuses=(0,)):
        return [json.loads(line) for line in self.run(command, statuses).output.splitlines()]

    def expect_signal(self, pid):
        with self.lock:
            if pid in self.processes:
                self.processes[pid].is_signalled = True

    def close(self):
        with self.lock:
            self.closing.set()
            for process in self.processes.values():
                process.kill()

    def deploy(self):
        """Replaces the definition and restarts the workers."""
        with self.lock:
            # In a shared store, workers need the files of the jobs that have begun.
            if os.environ["SAGARUN_STORE"].startswith("postgres"):
                self.old_versions.append(f"order-{self.version}.json")
                os.link("order.json", self.old_versions[-1])
            self.version += 1
            Path("order.new").write_text(make_version(self.version, self.timeout))
            os.replace("order.new", "order.json")
            for process in self.processes.values():
                if process.args[1] == "work" and not process.is_signalled:
                    process.is_signalled = True
                    process.terminate()

    def work(self):
        """Drains the queue, and restarts the worker after a signal as a service manager would."""
        while True:
            version = self.version
            files = " ".join(["order.json"] + self.old_versions[-199:])
            worker = self.run(f"sagarun work --drain -j {SLOTS} --ttl 10s {files}",
                              JOB_STATUSES + (4,))
            if not worker.is_signalled and version == self.version:
                return worker.returncode not in JOB_STATUSES

    def place(self, order):
        arguments = f"-i {order.id} -p order={order.id} -p amount={order.amount}"
        if order.is_script:
            complete_script(self, order)
        elif order.is_job:
            self.run(f"sagarun submit -q order {arguments}", order=order)
        elif self.run(f"sagarun run order.json {arguments}", SAGA_STATUSES, order).is_signalled:
            verb = order.random.choice(("resume", "resume", "undo", "abort", None))
            if verb == "resume":
                self.resume(order)
            elif verb:
                self.cancel(order, verb)

    def resume(self, order):
        if self.run(f"sagarun resume {order.id}", SAGA_STATUSES, order).returncode in (0, 1):
            self.count("resume")

    def cancel(self, order, verb):
        """The operator does not look at the state first, so sagarun has to refuse if necessary."""
        wait = " -w 0" if verb == "undo" else ""
        command = f"sagarun {verb} {order.saga_id} --why cancelled{wait}"
        status = self.run(command, SAGA_STATUSES + (CONFLICT,), order).returncode
        if status == CONFLICT:  # A later order has committed, but orders are independent.
            command = f"sagarun undo {order.saga_id} --why cancelled -w 0 --force"
            status = self.run(command, SAGA_STATUSES, order).returncode
        if status in (0, 4):
            self.count(verb)

    def repair(self, order):
        order.repairs_left -= 1
        if order.state == "undone":
            if order.is_job:
                self.run(f"sagarun submit -q --again -i {order.id}", order=order)
                self.count("submit --again")
        elif order.is_script:
            if order.state == "stuck":
                complete_script(self, order)
        elif order.random.random() < 0.2:
            self.cancel(order, order.random.choice(("abort", "undo")))
        elif order.state == "stuck":
            for step in self.read_json(f"sagarun status {order.id} --json"):
                if step["state"].startswith("stuck"):
                    self.run(f"sagarun retry {order.id} {step['step']} --why fixed", order=order)
                    self.count("retry")
            if not order.is_job:
                self.resume(order)

    def submit_failed(self):
        for order_id in self.run("sagarun submit -q --failed").output.split():
            self.orders[order_id].log("sagarun submit --failed")
            self.count("submit --failed")

    def read_states(self):
        return {saga["id"]: saga["state"] for saga in self.read_json("sagarun list --json")}

    def stored_orders(self):
        return [order for order in self.orders.values() if not order.is_removed]

    def update_states(self):
        states = self.read_states()
        for order in self.stored_orders():
            state = states.get(order.saga_id, "missing")
            if state != order.state:
                order.state = state
                order.log(f"the saga is {state}")

    def collect_garbage(self):
        """The id of a removed order is never used again, because its keys would be repeated."""
        self.update_states()
        self.run("sagarun gc --older 0s")
        states = self.read_states()
        for order in self.stored_orders():
            if order.saga_id not in states and order.state in ("committed", "undone"):
                order.is_removed = True
                order.log("sagarun gc removed the saga")
                self.count("gc")

    def settle(self, pool, runs):
        """Runs all sagas until they have ended or are stuck, or until a worker fails."""
        workers = [pool.submit(self.work) for _ in range(WORKERS)]
        list(pool.map(self.place, runs))
        deadline = time.monotonic() + DEADLINE_SECONDS
        while True:
            self.run("sagarun resume --all", SAGA_STATUSES)
            self.count("resume --all")
            has_failed = any([worker.result() for worker in workers])
            self.injector.flush()
            self.update_states()
            pending = [order for order in self.stored_orders()
                       if not (order.is_settled() or order.violations or order.is_script
                               or (has_failed and order.is_job))]
            if not pending or time.monotonic() > deadline:
                return
            time.sleep(0.1)
            workers = [pool.submit(self.work)]

    def check_orders(self):
        problems = {problem["id"]: problem["text"]
                    for problem in self.read_json("shoal doctor --json", (0, 1))}
        # All stuck jobs are one problem, which includes their number if there are several.
        stuck_jobs = sum(order.is_job and order.state == "stuck" for order in self.orders.values())
        text = problems.get("sagarun/stuck-jobs/order", "")
        number = re.match(r"\d+", text)
        are_jobs_reported = stuck_jobs == (int(number[0]) if number else bool(text))
        for order in self.orders.values():
            was_wrong = order.journal is not None
            order.check(are_jobs_reported if order.is_job
                        else f"sagarun/stuck/{order.saga_id}" in problems)
            if order.violations and not was_wrong:
                order.journal = self.run(f"sagarun log {order.saga_id}", (0, 66)).output

    def run_round(self, pool, number, new_orders):
        # Most rounds keep their definition, so that a bug in handling edits hides no other bugs.
        self.allows_live_deploys = number % 3 == 2
        list(pool.map(self.repair, [order for order in self.stored_orders()
                                    if order.repairs_left and not order.violations]))
        if number % 3 == 2:
            self.submit_failed()
        if number % 2 == 1:
            with self.cron_lock:
                self.collect_garbage()
        for order in new_orders:
            self.orders[order.id] = order
            self.world.owners.update({order.id: order, order.amount: order})
        list(pool.map(self.place, [order for order in new_orders if order.is_job]))
        self.settle(pool, [order for order in new_orders if not order.is_job])
        self.check_orders()
        self.deploy()


def report_violations(shop):
    """Prints the shortest history for each kind of violation.  Returns true if there was any."""
    wrong = [order for order in shop.orders.values() if order.violations]
    kinds = Counter(kind for order in wrong for kind in order.violations)
    examples = {min((order for order in wrong if kind in order.violations),
                    key=lambda order: len(order.history)) for kind in kinds}
    for order in examples:
        print(f"\n{order.id}: {'; '.join(sorted(order.violations))}", *order.history,
              order.journal, sep="\n")
    kinds += shop.errors
    kinds.update(f"the {s.service} service failed" for s in shop.services if s.has_failed)
    for kind, count in kinds.most_common():
        print(f"violation: {kind}: {count}")
    return bool(kinds)


def report_coverage(shop):
    """Prints how often each event occurred.  Returns true if all were frequent enough."""
    messages = Path("stderr").read_text()
    for result in ("status 124", "status 137", "timed out"):
        shop.count(result, messages.count(result))
    for order in shop.orders.values():
        shop.count(order.state)
        shop.count(f"{order.form} {order.state}")
    print(", ".join(f"{event}: {count}" for event, count in sorted(shop.events.items())))
    rare = [event for event in REQUIRED_EVENTS if not shop.events[event]]
    rare += [state for state, share in REQUIRED_SHARES.items()
             if shop.events[state] < share * len(shop.orders)]
    if rare:
        print("too rare:", ", ".join(rare))
    return not rare


def main(directory, seed, count, timeout_ms):
    print(f"SEED={seed} ORDERS={count}, timeouts of {timeout_ms} ms", flush=True)
    os.environ["PATH"] = f"{Path(__file__).resolve().parent}/bin:{os.environ['PATH']}"
    os.environ["no_proxy"] = "127.0.0.1"
    os.environ["SAGARUN_FRESH"] = "SHOP_CALLER"
    os.mkdir(directory)
    os.chdir(directory)
    signal.signal(signal.SIGTERM, lambda *_: sys.exit(1))
    orders = list(itertools.islice(generate_orders(seed), count))
    size = min(count // 3 + 1, ROUND_ORDERS_MAX)
    scripts = generate_script_orders(seed, count)
    rounds = [orders[i:i + size] for i in range(0, count, size)] + [[]] * REPAIR_ROUNDS
    rounds = [list(itertools.islice(scripts, len(batch) * 2 // 5)) + batch for batch in rounds]
    shop = Shop(timeout_ms)
    pool = ThreadPoolExecutor(WORKERS + PARALLEL_RUNS + 1)
    stop_cron = threading.Event()
    cron = pool.submit(shop.run_cron, stop_cron)
    if "SHOP_OUTAGE" in os.environ:
        threading.Thread(target=shop.cause_outages, args=(os.environ["SHOP_OUTAGE"],)).start()
    try:
        for number, new_orders in enumerate(rounds):
            shop.run_round(pool, number, new_orders)
        stop_cron.set()
        cron.result()
    finally:
        shop.close()
    is_covered = report_coverage(shop)
    if report_violations(shop):
        return 1
    return 0 if is_covered else os.EX_TEMPFAIL


if __name__ == "__main__":
    sys.exit(main(sys.argv[1], sys.argv[2], int(sys.argv[3]), int(sys.argv[4])))
