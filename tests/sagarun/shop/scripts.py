"""Runs orders as scripts under `sagarun run NAME -- COMMAND`, and edits interrupted scripts."""
import os
from pathlib import Path

from definitions import ATTEMPTS

RUNS_MAX = 20
CRON_REPORTS_MIN = 3
CONFLICT = 5
RUN_STATUSES = (0, 1, 3, 4, 75)


def write_script(order, timeout, edited_step=None):
    """Shipping has no undo, so it comes after the pivot."""
    def quote(code):
        return f"'SHOP_ORDER={order.id} {code}'"

    def step(name, code, **options):
        if name == edited_step:
            if order.edit == "removed":
                return ":"
            code += " --express"
        words = " ".join(f"--{option} {value}" for option, value in options.items())
        return f"sagarun step {name} --retry {ATTEMPTS} --delay 10ms {words} -- sh -c {quote(code)}"

    # The keys belong to this saga, so each undo can be registered before its work.  A run that
    # starts again after a rollback has the same id, but the key of an undone step changes.  The
    # undos need the exported variable, also when another process runs them after a crash.
    plain_commands = [
        f"export SHOP_ORDER={order.id}",
        "key=$(sagarun step key --undo : -- printenv SAGA_KEY)",
        'sagarun on-rollback stock give-back "$key:reserve"',
        f'stock take "$key:reserve" {order.id}',
        'sagarun on-rollback pay refund "$key:charge"',
        f'pay charge "$key:charge" {order.amount}',
    ]
    steps = [
        step("reserve", f'stock take "$SAGA_KEY" {order.id}', timeout=timeout,
             undo=quote('stock give-back "$SAGA_KEY"')),
        step("charge", f'pay charge "$SAGA_KEY" {order.amount}',
             check=quote('pay was-charged "$SAGA_KEY"'), undo=quote('pay refund "$SAGA_KEY"')),
    ]
    lines = [
        f'ln -sfn "$SAGA_ID" {order.id}.saga',
        *(plain_commands if order.uses_on_rollback else steps),
        "sagarun pivot",
        step("ship", f'ship "$SAGA_KEY" {order.id}'),
        step("mail", f"notify-customer {order.id}"),
    ]
    Path(f"{order.id}.new").write_text("\n".join(lines) + "\n")
    os.replace(f"{order.id}.new", f"{order.id}.sh")


def run_script(shop, order, edited_step=None):
    """Runs without an id take turns, so each such order has its own name."""
    write_script(order, shop.timeout, edited_step)
    if order.form.endswith("with id"):
        options = f"order -i {order.id} --parallel"
    elif order.is_continued_by_id:
        options = f"{order.id} -i {order.saga_id}"
    else:
        options = f"{order.id} --recover"
    return shop.run(f"sagarun run {options} -- sh -e {order.id}.sh",
                    RUN_STATUSES + ((CONFLICT,) if edited_step else ()), order,
                    {"SHOP_CALLER": f"script without {edited_step}" if edited_step else "script"})


def run_edited_script(shop, order):
    """The next run has the original script again, so the order can still be completed."""
    for step in shop.read_json(f"sagarun status {order.id} --json"):
        if step["step"] == order.last_step and step["state"] != "done":
            order.log(f"the step {step['step']} is {step['state']}, and is {order.edit}")
            if run_script(shop, order, step["step"]).returncode == CONFLICT:
                shop.count(f"{order.edit} step refused")
            return


def complete_script(shop, order):
    """Repeats the script as its owner would, until the saga has ended or is stuck."""
    for _ in range(RUNS_MAX):
        process = run_script(shop, order)
        if "rolling back the unfinished run" in process.messages:
            shop.count(f"{order.form} recovered")
        if process.returncode in (0, 1):
            return
        if process.returncode == 3:
            if order.is_continued_by_id or "past its pivot" not in process.messages:
                return
            order.is_continued_by_id = True
            shop.count("generated id continued")
            continue
        # The background loop of cron could miss the short time until the next run.
        if shop.events["cron reported a script"] < CRON_REPORTS_MIN:
            shop.run_cron_line()
        if shop.read_states().get(order.saga_id) == "committed":
            return
        if order.edit and order.last_step:
            run_edited_script(shop, order)
