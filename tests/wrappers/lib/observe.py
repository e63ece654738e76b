"""Runs one cell of servers/peers.bats under one wrapper, and prints a line for each aspect.

usage: observe.py ROW ENDING USER STORE WRAPPER

This program must be process 1 of new PID and mount namespaces.  All other processes then belong to
the cell, and the kernel kills them when this program exits.
"""
import fcntl
import json
import os
import signal
import subprocess
import sys
import termios
import time
from contextlib import suppress
from pathlib import Path

row, ending, user, store, wrapper = sys.argv[1:]
name = "-".join(sys.argv[1:])
# The long TTL keeps a lease from expiring on a loaded machine.
words, nonblock = {
    "flock": ("flock {} lock", "-n -E 75"),
    "dlock": (f"dlock --ttl 1h {{}} {name}", "-n -E 75"),
    "bulkhead": (f"bulkhead --ttl 1h -N {name} -j 1 {{}} --", "-w 0"),
}[wrapper]
ROLES = {"bash": "script", "job": "command", "shoal-guard": "watchdog",
         "flock": "wrapper", "dlock": "wrapper", "bulkhead": "wrapper"}
as_user = {
    "user": user, "group": 0 if user == "root" else "nogroup", "extra_groups": [],
    "env": {
        "PATH": "/run/home/files/bin:/usr/sbin:/usr/bin:/sbin:/bin",
        "HOME": "/run/home", "TMPDIR": "/run/home", "SHELL": "/bin/sh", "SHOAL_ENV": "/dev/null",
        "DLOCK_STORE": os.environ["REDIS_URL"] if store == "redis" else "/run/home/locks",
        "POSTGRES_BIN": os.environ["POSTGRES_BIN"],
    },
}


def enter_home():
    """Creates a private home directory, because the build tree may be closed to the user."""
    subprocess.run(["sh", "-ec", f"""
        hostname localhost
        mount -t tmpfs none /dev/shm
        mount -t tmpfs -o mode=755 none /run
        install -d -o {user} /run/home /run/home/files
        mount --bind files /run/home/files
        install -o {user} -m 600 key /run/home
        install -m 666 /dev/null /run/home/daemon.ready
        mkfifo -m 666 /run/home/release /run/home/finish"""], check=True)
    os.chdir("/run/home")


def processes():
    """Returns the pid, name and state of each live process of the cell."""
    with suppress(ChildProcessError):
        while os.waitpid(-1, os.WNOHANG)[0]:
            pass
    found = []
    for pid in filter(str.isdigit, os.listdir("/proc")):
        with suppress(FileNotFoundError, ProcessLookupError):
            head, _, tail = Path(f"/proc/{pid}/stat").read_text().rpartition(") ")
            # A zombie keeps its descriptors until its other threads have exited.
            if pid != "1" and (tail[0] != "Z" or int(tail.split()[17]) > 1):
                found.append((int(pid), head.partition("(")[2], tail[0]))
    return found


def running(role):
    return {pid: comm for pid, comm, _ in processes() if ROLES.get(comm, "leftover") == role}


def read_output():
    with suppress(BlockingIOError):
        output.extend(os.read(reader, 65536))
    return output.decode(errors="replace")


def require(condition, expectation):
    if not condition:
        sys.exit(f"{' '.join(sys.argv[1:])}: expected that {expectation}\n"
                 f"{processes()}\n{read_output()}")


def wait_until(condition, expectation, idle_polls=1):
    """Waits until the condition holds, and the same processes have been asleep in enough polls.

    A process that is waiting for the processor or the disk is not asleep, so load only prolongs
    the wait.
    """
    deadline = time.monotonic() + 120
    previous, count = None, 0
    while count < idle_polls:
        require(time.monotonic() < deadline, expectation)
        time.sleep(0.04)
        holds, now = condition(), processes()
        pids = [pid for pid, _, _ in now]
        if not holds or pids != previous:
            previous, count = pids, 0
        count += holds and all(state in "ST" for _, _, state in now)


def start_script():
    """Starts the calling script, and returns the other end of its terminal or output pipe."""
    for number in signal.SIGINT, signal.SIGQUIT, signal.SIGHUP:
        signal.signal(number, signal.SIG_DFL)  # Process 1 does not receive these signals then.
    # We lead the session in place of a login shell, so that the script's exit causes no hangup.
    os.setsid()
    ours, theirs = os.openpty() if ending == "ctrl-c" else os.pipe()
    if ending == "ctrl-c":
        fcntl.ioctl(theirs, termios.TIOCSCTTY, 0)
    Path("script").write_text(f'{words.format("")} job {row}\nnote "continues:$?"\n')
    subprocess.Popen(["bash", "files/prelude.bash", "./script"], stdout=theirs, stderr=theirs,
                     stdin=theirs if ending == "ctrl-c" else subprocess.DEVNULL, **as_user)
    os.set_blocking(ours, False)
    return ours


def interrupt_wrapper():
    if ending == "ctrl-c":
        os.write(reader, b"\x03")
    else:
        # bulkhead runs dlock as its child, which must not get the signal twice.
        os.kill(min(running("wrapper")), signal.SIGKILL if ending == "kill" else signal.SIGTERM)


def has_settled():
    if running("script"):
        return "has left running" in read_output() and bool(running("leftover"))
    # The watchdog of a killed wrapper gives the processes some seconds to exit.
    return ending != "kill" or not running("watchdog")


def is_locked():
    probe = subprocess.run(words.format(nonblock).split() + ["true"], capture_output=True,
                           **as_user)
    require(probe.returncode in (0, 75), f"the lock can be tested: {probe}")
    return probe.returncode == 75


def has_lock_descriptor(pid):
    for fd in os.listdir(f"/proc/{pid}/fd"):
        with suppress(FileNotFoundError):
            if os.readlink(f"/proc/{pid}/fd/{fd}").startswith("/run/home/lock"):
                return True
    return False


def find_holder():
    if not is_locked():
        return "free"
    if store == "redis":
        return "wrapper" if running("wrapper") else "lease"
    roles = "wrapper", "command", "leftover", "watchdog"
    return next(role for role in roles if any(map(has_lock_descriptor, running(role))))


def check_current_wrapper(holder):
    """Checks the behaviour for which the peers have no equivalent."""
    # Only root may inspect ssh-agent.
    if holder in ("leftover", "watchdog") and (row, user) != ("ssh-agent", "nobody"):
        who = subprocess.run(["dlock", "who", name, "--json"], capture_output=True, **as_user)
        require(json.loads(who.stdout).get("kept_by") in running("leftover"),
                f"dlock who names a leftover: {who.stdout}")
    if holder == "wrapper":
        interrupt_wrapper()
        wait_until(lambda: not running("script"), "a signal ends the wait")
        wait_until(lambda: not processes(), "the signal stops the leftovers")


def has_cleaned_up():
    """Spares the wrapper and its watchdog, which have to unlock and to remove their cgroup."""
    for pid in running("command") | running("leftover"):
        with suppress(ProcessLookupError):
            os.kill(pid, signal.SIGKILL)
    return not processes()


if os.getpid() != 1:
    sys.exit(__doc__)
enter_home()
output = bytearray()
reader = start_script()
wait_until(lambda: Path("ready").exists() or not running("script"), "the command starts", 3)
require(running("command") and is_locked(), "the command runs under the lock")
require(row == "nothing" or running("leftover"), "the program leaves a process")

if ending in ("success", "failure"):
    Path("finish").write_text("0\n" if ending == "success" else "3\n")
else:
    interrupt_wrapper()
# Servers such as Redis act on a signal only at their next timer tick.
wait_until(has_settled, "the script ends, or the wrapper reports its wait", 10)

holder = find_holder()
note = Path("notes").read_text().strip() if Path("notes").exists() else "stops"
for aspect, value in {
    "lock": holder,
    "command": "runs" if running("command") else "ended",
    "leftovers": "+".join(sorted(set(running("leftover").values()))).replace(" ", "") or "ended",
    "script": "waits" if running("script") else note,
}.items():
    print(*sys.argv[1:], aspect, value)

if wrapper in ("dlock", "bulkhead"):
    check_current_wrapper(holder)
wait_until(has_cleaned_up, "the wrapper and its watchdog exit after the last process")
require(holder in ("free", "lease") or not is_locked(), "the lock is free after the last process")
