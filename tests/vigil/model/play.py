"""Plays a history of tests/programs/vigil_history.c with the real programs, on the host of host.py.

usage: play.py BUILD SEED

Exits with status 3 if a view or a receiver disagrees with the model.
"""
import fcntl
import glob
import json
import os
import re
import shlex
import socket
import subprocess
import sys
import urllib.parse

from host import SERVER_PORT, STORE, Host, read, write

DISAGREES = 3
CATCH_UP_SECONDS = 3 * 3600
ALERT_STATES = {'JobFailed': 'FAILED', 'JobLate': 'LATE', 'JobHung': 'HUNG',
                'JobFlapping': 'FLAPPING', 'HostGone': 'GONE'}


class Disagreement(Exception):
    pass


def compare(what, found, expected):
    if sorted(found) != sorted(expected):
        raise Disagreement(f'{what}: found {sorted(found)}, expected {sorted(expected)}')


def item(host, job, state):
    return f'{host}:{job}={state}' if job else f'{host}={state}'


def items_of(jobs):
    return [item(job['host'], job['job'], job['state']) for job in jobs]


def json_lines(text):
    return [json.loads(line) for line in text.splitlines()]


def labels_of(metric, text):
    return [dict(re.findall(r'(\w+)="(.*?)"', line))
            for line in text.splitlines() if line.startswith(metric + '{')]


def alerts_in(text):
    """Leaves out the alerts about broken receivers, which the model does not cover."""
    return [item(labels['host'], labels.get('name'),
                 'resolved' if alert['status'] == 'resolved' else ALERT_STATES[labels['alertname']])
            for message in json_lines(text) for alert in message['alerts']
            if (labels := alert['labels'])['alertname'] in ALERT_STATES]


def arguments_of(step):
    return [step['job'], *([step['every']] if 'every' in step else []),
            *(f'--{name}={step[name]}' for name in ('grace', 'max-time', 'fails') if name in step)]


class WrappedRun:
    """A vigil run whose command waits for its exit status."""

    def __init__(self, host, step):
        self.process = host.spawn('vigil', 'run', *arguments_of(step), '--', 'sh', '-c',
                                  'echo "$VIGIL_NOTICE"; read status; exit $status')
        self.notice = self.process.stdout.readline()
        self.path = max(glob.glob(f'{STORE}/runs/0/*'))

    def end(self, step):
        status = step.get('status', 0)
        if 'skip' in step:
            status = 0 if step['skip'] == 'stale' else 75
            self.report_skip(step['skip'], status)
        self.process.communicate(f'{status}\n')

    def report_skip(self, reason, status):
        """Acts like dlock or a guard; see lib/tool/wrap/job_verdict.h."""
        name, secret = self.notice.split(',')[0].split(':')
        with socket.socket(socket.AF_UNIX, socket.SOCK_DGRAM) as sender:
            sender.sendto(f'{secret} skipped {status} {len(reason)} {reason} detail'.encode(),
                          f'\0shoal-notice-{name}')

    def kill(self):
        self.process.kill()
        self.process.communicate()
        with open(self.path) as file:
            fcntl.lockf(file, fcntl.LOCK_SH, 1)  # Waits until the watchdog has ended.


class Player:
    def __init__(self, build, setup):
        self.setup = setup
        self.host = Host(f'{build}/tests/programs/month_preload.so', setup['epoch'],
                         setup['receivers'])
        self.runs = {}
        self.viewed = None
        self.inbox = open('0.inbox')
        if setup['has_server']:
            self.host.start_server()

    def play(self, step):
        self.pass_time(step)
        if 'ping' in step:
            self.ping(step)
        elif step['do'] not in ('wait', 'reboot', 'wake'):
            getattr(self, step['do'])(step)
        compare('wrong alerts', alerts_in(self.inbox.read()), step.get('alerts', '').split())
        if step['do'] == 'check' and (step.get('host'), step.get('server')) != self.viewed:
            self.view(step)

    def pass_time(self, step):
        host, now = self.host, self.setup['epoch'] + step['at']
        if step['do'] == 'reboot':
            if host.server:
                host.stop_server()
            host.boot(now - step['uptime'])
        if step['do'] == 'wake':
            host.asleep += now - host.now
        host.set_time(now)
        if host.server:
            if step['do'] == 'reboot':
                host.start_server()
            host.let_server_work()

    # ---- Actions.

    def ping(self, step):
        action = 'start' if step['do'] == 'start' else step.get('status', 0)
        parameters = {key: step[key] for key in ('every', 'grace') if key in step}
        query = urllib.parse.urlencode(parameters)
        self.host.get(f'/ping/key/{step["job"]}/{action}?{query}')

    def start(self, step):
        if 'open' in step:
            self.host.run('vigil', 'start', *arguments_of(step))
        else:
            self.runs[step['job']] = WrappedRun(self.host, step)

    def end(self, step):
        if step['job'] in self.runs:
            self.runs.pop(step['job']).end(step)
        else:
            self.host.run('vigil', 'end', step['job'], str(step.get('status', 0)))

    def run(self, step):
        if 'open' in step and 'status' not in step:
            self.host.run('vigil', 'ping', *arguments_of(step))
        else:
            WrappedRun(self.host, step).end(step)

    def kill(self, step):
        self.runs.pop(step['job']).kill()

    def edit(self, step):
        path = f'/etc/cron.d/{step["job"]}'
        command = shlex.join(['vigil', 'run', *arguments_of(step), '--', 'true'])
        write(path, f'{step["cron"]} root {command}\n' if 'cron' in step else '')
        os.utime(path, (self.host.now, self.host.now))

    def forget(self, step):
        self.host.run('vigil', 'forget', f'{self.host.env["VIGIL_HOST"]}:root:{step["job"]}',
                      statuses=(0, 1))

    def check(self, _):
        server = [f'--server=http://127.0.0.1:{SERVER_PORT}'] if self.host.server else []
        self.host.run('vigil', 'check', '--no-host', *server)

    def rename(self, _):
        self.host.env['VIGIL_HOST'] = 'new'

    def adopt(self, _):
        self.host.run('vigil', 'adopt', 'old')

    def receiver(self, step):
        write(f'{step["receiver"]}.behavior', step['behavior'])

    # ---- Comparisons.

    def view(self, step):
        self.viewed = step.get('host'), step.get('server')
        self.compare_terminal(step.get('host', '').split())
        self.compare_doctor(step.get('host', '').split())
        if self.host.server:
            self.compare_server(step.get('server', '').split())

    def compare_terminal(self, expected):
        run = self.host.run
        jobs = json_lines(run('vigil', 'ls', '--json'))
        compare('wrong state in ls --json', items_of(jobs), expected)
        head, *rows = run('vigil', 'ls').split('\n')
        compare('wrong state in ls',
                [item(*row.split()[:2], re.match(r'\w+', row[head.index('STATE'):])[0])
                 for row in rows if re.match(r'(old|new) +\w ', row)], expected)
        for job in jobs:
            text = run('vigil', 'show', f'{job["host"]}:root:{job["job"]}')
            job['state'] = re.search(r'\nstate +(\w+)', text)[1]
        compare('wrong state in show', items_of(jobs), expected)

    def compare_doctor(self, states):
        expected = [state for state in states if state[-1].isupper()]
        text = self.host.run('shoal', 'doctor', statuses=(0, 1))
        compare('wrong state in shoal doctor',
                [item(host, job, state)
                 for job, host, state in re.findall(r'job (\w+) on (\w+): (\w+)', text)], expected)
        ids = re.findall(r'id="vigil/job/(\w+):root:(\w+)"', self.host.run('shoal', 'metrics'))
        compare('wrong state in shoal metrics', [':'.join(names) for names in ids],
                [state.split('=')[0] for state in expected])

    def compare_server(self, expected):
        jobs = json.loads(self.host.get('/v1/jobs'))['list']
        compare('wrong state in /v1/jobs', items_of(jobs), expected)
        text = self.host.get('/metrics')
        gone = [x['host'] for x in labels_of('vigil_host_alert', text) if x['note'] == 'gone']
        # The earlier alerts of a gone host's jobs stay open, but GONE comes first in the table.
        found = [item(x['host'], x['name'], x['kind'].upper())
                 for x in labels_of('job_alert', text) if x['host'] not in gone]
        found += [item(x['host'], x['name'], 'GONE')
                  for x in labels_of('job_running', text) if x['host'] in gone]
        compare('wrong state in /metrics', found, [x for x in expected if x[-1].isupper()])

    def compare_receivers(self, end):
        """All receivers work at the end of a history, and must catch up with the first receiver."""
        for at in range(end + 60, end + CATCH_UP_SECONDS, 60):
            self.pass_time({'do': 'wait', 'at': at})
            self.check({})
            inboxes = [sorted(alerts_in(read(f'{i}.inbox')))
                       for i in range(self.setup['receivers'])]
            if all(inbox == inboxes[0] for inbox in inboxes):
                return
        for i, inbox in enumerate(inboxes):
            compare(f'wrong alerts at receiver {i}', inbox, inboxes[0])


def main(build, seed):
    command = [f'{build}/tests/programs/vigil_history', seed]
    setup, *steps = json_lines(subprocess.check_output(command, text=True))
    player = Player(build, setup)
    try:
        for step in steps:
            player.play(step)
        player.compare_receivers(step['at'])
    except Disagreement as error:
        print(f'SEED={seed}, at {step["at"]}: {error}\nfor the steps, run: {shlex.join(command)}')
        sys.exit(DISAGREES)


main(*sys.argv[1:])
