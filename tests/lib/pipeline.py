"""Runs a job of a GitHub workflow, a GitLab file or a CronJob, as far as docs/ci.md needs.

usage: pipeline.py github|gitlab|kubernetes FILE JOB

Secrets and variables come from the environment.  TERM cancels the job with the signals of that
system.  The exit status is that of the first step that failed.
"""
import os
import re
import signal
import subprocess
import sys
import tempfile

import yaml

running = None
is_cancelled = False


def run(argv, env, **options):
    global running
    running = subprocess.Popen(argv, env=env, stdin=subprocess.PIPE, start_new_session=True,
                               **options)
    running.stdin.close()
    status = running.wait()
    return status if status >= 0 else 128 - status


def run_script(shell, text, env):
    with tempfile.NamedTemporaryFile("w") as script:
        script.write(text)
        script.flush()
        return run(shell + [script.name], env)


def on_cancel(action):
    def handler(*_):
        global is_cancelled
        is_cancelled = True
        action()
    signal.signal(signal.SIGTERM, handler)


class GitHub:
    def __init__(self, temp):
        self.temp = temp
        self.env = dict(os.environ, CI="true", GITHUB_ACTIONS="true", RUNNER_TEMP=temp)

    def expand(self, values, inputs):
        def value_of(match):
            context, name = match.groups()
            return {"inputs": inputs, "runner": {"temp": self.temp}}.get(context, os.environ)[name]
        return {name: re.sub(r"\$\{\{ (\w+)\.(\w+) \}\}", value_of, text)
                for name, text in values.items()}

    def run_step(self, step, inputs):
        if step.get("uses", "").startswith("./"):
            with open(step["uses"] + "/action.yml") as file:
                steps = yaml.safe_load(file)["runs"]["steps"]
            return self.run_steps(steps, self.expand(step["with"], inputs))
        if "run" not in step:
            return 0
        with tempfile.NamedTemporaryFile("r") as names, tempfile.NamedTemporaryFile("r") as dirs:
            env = dict(self.env, GITHUB_ENV=names.name, GITHUB_PATH=dirs.name,
                       **self.expand(step.get("env", {}), inputs))
            status = run_script([step.get("shell", "bash"), "-e"], step["run"], env)
            self.env.update(line.split("=", 1) for line in names.read().splitlines())
            self.env["PATH"] = ":".join(dirs.read().splitlines() + [self.env["PATH"]])
        return status

    def run_steps(self, steps, inputs):
        result = 0
        conditions = {"always()"}
        for step in steps:
            if step["if"] in conditions if "if" in step else not (result or is_cancelled):
                status = self.run_step(step, inputs)
                if status == 0 and "id" in step:
                    conditions.add(f"always() && steps.{step['id']}.outcome == 'success'")
                result = result or (0 if step.get("continue-on-error") else status)
        return result


def run_github(document, job):
    on_cancel(lambda: (running.send_signal(signal.SIGINT), running.terminate()))
    with tempfile.TemporaryDirectory() as temp:
        runner = GitHub(temp)
        runner.env.update(runner.expand(document.get("env", {}), {}))
        return runner.run_steps(document["jobs"][job]["steps"], {})


def run_gitlab(document, job):
    on_cancel(lambda: os.killpg(running.pid, signal.SIGTERM))
    shell, env = ["bash", "-eo", "pipefail"], dict(os.environ, CI="true")
    status = run_script(shell, "\n".join(document[job]["script"]), env)
    run_script(shell, "\n".join(document[job].get("after_script", [])), env)
    return status


def run_kubernetes(document, job):
    """The directory `secret` stands for the volume.  The command is process 1 if we are root."""
    pod = document["spec"]["jobTemplate"]["spec"]["template"]["spec"]
    container = next(c for c in pod["containers"] if c["name"] == job)
    env = {"PATH": os.environ["PATH"], "TZ": os.environ["TZ"], "HOME": "/proc/none",
           "STATE_DIRECTORY": "/proc/none", "KUBERNETES_SERVICE_HOST": "10.0.0.1",
           "SHOAL_CA_FILE": os.environ["SHOAL_CA_FILE"]}
    for entry in container["env"]:
        value = entry.get("value") or os.environ[entry["valueFrom"]["secretKeyRef"]["key"]]
        env[entry["name"]] = value.replace(container["volumeMounts"][0]["mountPath"], "secret")
    for name in os.listdir("secret"):
        os.chmod("secret/" + name, pod["volumes"][0]["secret"]["defaultMode"])
    namespace = ["unshare", "-pf", "--mount-proc"] if os.getuid() == 0 else []
    return run(namespace + container["command"], env)


signal.signal(signal.SIGINT, signal.SIG_DFL)
with open(sys.argv[2]) as source:
    sys.exit(globals()["run_" + sys.argv[1]](yaml.safe_load(source), sys.argv[3]))
