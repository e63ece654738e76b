"""Generates orders with their faults, and checks what the services have done for an order."""
import itertools
import os
import random
import time
from collections import Counter, defaultdict

from definitions import ATTEMPTS
from services import STEPS, UNDOS

SERVICE_FAULTS = ("refused", "unavailable", "delayed", "reply lost", "connection broken")
INTERRUPTIONS = ("sagarun killed", "sagarun terminated", "all killed")
KILLS = ("client killed", "supervisor killed") + INTERRUPTIONS
OPERATIONS = ("abort", "undo", "deploy")
FAULTS = SERVICE_FAULTS + KILLS + OPERATIONS
START = time.monotonic()


class Order:
    def __init__(self, seed, number, form=None, edit=None):
        # With a generator for each order, its choices do not depend on the timing of other orders.
        self.random = random.Random(f"{seed}/{number}")
        self.id = f"order-{number}"
        self.amount = str(100 + number)
        self.form = form or ("job" if self.random.random() < 0.6 else "run")
        self.is_job = self.form == "job"
        self.is_script = "script" in self.form
        self.uses_on_rollback = self.form.startswith("on-rollback")
        self.edit = edit  # An interrupted step of the script is "changed" or "removed".
        self.last_step = None
        self.is_continued_by_id = False
        self.repairs_left = self.random.choice((0, 1, 2))
        self.faults = defaultdict(list)  # For each action, the faults of its next requests.
        self.state = "missing"
        self.is_removed = False
        self.records = []
        self.undo_counts = Counter()
        self.history = []
        self.journal = None  # Saved for the report after a violation, before gc removes it.
        self.violations = set()

    @property
    def saga_id(self):
        """A script saves the id of its latest run, which sagarun may have generated."""
        link = f"{self.id}.saga"
        return os.readlink(link) if os.path.islink(link) else self.id

    def log(self, text):
        self.history.append(f"{time.monotonic() - START:8.3f}  {text}")

    def add_fault(self, action, fault):
        """A fault of a service may last for all attempts."""
        count = self.random.choice((1, ATTEMPTS)) if fault in SERVICE_FAULTS else 1
        self.faults[action] += [fault] * count

    def add_faults(self, step, fault):
        """Adds the fault of a step, and further faults at random."""
        chance, choose = self.random.random, self.random.choice
        self.add_fault(step, fault)
        if chance() < 0.3:
            self.add_fault(choose((step, choose(STEPS))), choose(FAULTS))
        if chance() < 0.3:
            self.add_fault(choose(("charge", "ship")), "refused")
        if chance() < 0.5:
            self.add_fault(choose(UNDOS), choose(FAULTS))
        if chance() < 0.3:
            self.add_fault("was-charged", choose(("unavailable", "reply lost") + KILLS))

    def check_caller(self, action, caller):
        """CALLER is the variable SHOP_CALLER, which a script's command inherits from sagarun."""
        if action in STEPS:
            self.last_step = action
        if caller == "cron" or (caller == "operator" and action in STEPS):
            self.violations.add(f"{caller} ran a command of a script")
        if caller == f"script without {action}":
            self.violations.add(f"a {self.edit} step ran")

    def check(self, is_reported):
        """The state that sagarun prints is only a claim, which the services' records must prove."""
        live = Counter(record.service for record in self.records if not record.is_cancelled)
        rules = {
            "reserved, paid or shipped twice": any(count > 1 for count in live.values()),
            "shipped but not paid": live["shipping"] and not live["payment"],
            "shipped without a reservation": live["shipping"] and not live["stock"],
            "committed without a shipment or mail":
                self.state == "committed" and not (live["shipping"] and live["mail"]),
            "stuck but not reported by shoal doctor": self.state == "stuck" and not is_reported,
            "neither ended nor stuck": not self.is_settled(),
        }
        for service in live:
            rules[f"rolled back but left a {service} record"] = self.state == "undone"
        self.violations.update(rule for rule, is_broken in rules.items() if is_broken)

    def is_settled(self):
        return self.state in ("committed", "undone", "stuck")


def generate_orders(seed):
    """Cycles through all pairs of a step and a fault, and adds further faults at random."""
    pairs = list(itertools.product(STEPS, FAULTS + (None,) * 3))
    # These pairs can leave the undo without an output, which would otherwise be rare.
    pairs += [("reserve", fault) for fault in ("abort", "delayed", "reply lost")]
    random.Random(seed).shuffle(pairs)
    for number, (step, fault) in enumerate(itertools.cycle(pairs)):
        order = Order(seed, number)
        if fault:
            order.add_faults(step, fault)
        yield order


def generate_script_orders(seed, first_number):
    """Interrupts each step of each kind of script in each way.  None stands for another fault."""
    kinds = (("script with id", "changed"), ("script with id", "removed"), ("script without id",),
             ("on-rollback script with id",), ("on-rollback script without id",))
    cases = list(itertools.product(kinds, STEPS, INTERRUPTIONS + (None,)))
    others = itertools.cycle(fault for fault in FAULTS if fault not in INTERRUPTIONS)
    random.Random(seed).shuffle(cases)
    for number, (kind, step, fault) in enumerate(itertools.cycle(cases), first_number):
        order = Order(seed, number, *kind)
        order.add_faults(step, fault or next(others))
        yield order
