"""The order saga of sagarun-format(5), and the edited versions that the shop deploys."""
import json
import os
import re
from pathlib import Path

MANUAL = Path(__file__).resolve().parents[3] / "man/sagarun-format.5"
ATTEMPTS = 3


def read_manual(timeout):
    """Returns the first example, with short timeouts and retries."""
    example = re.search(r"^\.Bd -literal$(.*?)^\.Ed$", MANUAL.read_text(),
                        re.DOTALL | re.MULTILINE)
    saga = json.loads(example[1].replace(r"\-", "-"))
    saga["retry"] = {"max": ATTEMPTS, "delay": "10ms"}
    for step in saga["steps"]:
        limit = {"timeout": timeout} if "timeout" in step else {}
        step.update(limit)
        for phase in step.keys() & {"check", "undo"}:
            step[phase] = {"run": step[phase], "retry": saga["retry"], **limit}
    return saga


def replace_command(call, port_variable, method, path, **keys):
    del call["run"]
    call["http"] = {"method": method, "url": f"http://127.0.0.1:{os.environ[port_variable]}{path}",
                    "headers": {"Test-Order": "${id}"}, **keys}


def make_version(number, timeout):
    """Every third version has the manual's steps.  The others replace a client with a request."""
    saga = read_manual(timeout)
    saga["comment"] = f"version {number}"
    steps = {step["id"]: step for step in saga["steps"]}
    if number % 3 == 1:
        # Without the id, this request deletes the reservations of all orders.
        replace_command(steps["reserve"]["undo"], "STOCK_PORT", "DELETE",
                        "/reservations/${steps.reserve.output.id}")
    elif number % 3 == 2:
        replace_command(steps["charge"], "PAYMENT_PORT", "POST", "/charges",
                        body="${params.amount}")
        steps["charge"]["timeout"] = timeout
        del steps["charge"]["check"]
    return json.dumps(saga)
