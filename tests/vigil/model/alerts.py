"""Plays a random history of direct runs, mutes and server restarts on the host of host.py.

usage: alerts.py BUILD SEED

Some jobs report through vigil check, and the others straight to the server.  The rules are the same:

- Every alert that was sent is resolved once.  A later alert of the job takes the place of an
  earlier alert, as it does in PagerDuty.
- A job that runs less often than hourly reports each new failure.
- A muted job sends nothing.
- A run without a schedule keeps the job's schedule.
- A run that passes its time limit or vanishes is reported, whatever other runs do.
"""
import glob
import json
import random
import sys
import uuid

from host import SERVER_PORT, Host, read

EPOCH = 1798070400
URL = f'http://127.0.0.1:{SERVER_PORT}'
STEPS = 120


class Job:
    def __init__(self, name, every, is_direct):
        self.name, self.every, self.is_direct = name, every, is_direct
        self.is_slow = every != '10m'
        self.is_muted = self.is_failing = False
        self.alert = None  # The name of the alert that is open at the receiver.


class History:
    def __init__(self, build, seed):
        self.random = random.Random(seed)
        self.host = Host(f'{build}/tests/programs/month_preload.so', EPOCH, 1)
        self.host.start_server()
        self.inbox = open('0.inbox')
        self.jobs = {job.name: job for job in (
            Job('local-fast', '10m', False), Job('local-slow', '0 0 1 * *', False),
            Job('direct-fast', '10m', True), Job('direct-slow', '30d', True))}

    def play(self):
        jobs = list(self.jobs.values())
        for job in jobs:
            self.run(job, False, job.every)
        actions = {self.change_result: 12, self.repeat_result: 2, self.toggle_mute: 3,
                   self.restart: 1, self.pause: 1, self.hang_and_vanish: 1}
        for action in self.random.choices(list(actions), actions.values(), k=STEPS):
            job = self.random.choice(jobs)
            print(self.host.now - EPOCH, action.__name__, job.name)
            action(job)
        for job in jobs:
            for _ in range(5):
                self.run(job, False)
            if job.is_muted:
                self.toggle_mute(job)
            assert job.alert is None, f'{job.alert} of {job.name} was never resolved'

    def pass_time(self, seconds=2):
        self.host.run('vigil', 'check', '--no-host', f'--server={URL}')
        self.host.set_time(self.host.now + seconds)
        self.host.let_server_work()
        for line in self.inbox.read().splitlines():
            for alert in json.loads(line)['alerts']:
                self.receive(alert['labels'], alert['status'])

    def receive(self, labels, status):
        print('   ', status, labels)
        job = self.jobs[labels['name']]
        assert not job.is_muted, 'a muted job has sent a message'
        if status == 'resolved':
            assert job.alert == labels['alertname'], 'the resolved alert was not open'
        job.alert = None if status == 'resolved' else labels['alertname']

    def expect_alert(self, job, name):
        assert job.is_muted or job.alert == name, f'{job.name} has {job.alert}, expected {name}'

    def expect_result(self, job):
        if job.is_slow:
            self.expect_alert(job, 'JobFailed' if job.is_failing else None)

    def run_command(self, job, fails, *every):
        direct = ['STATE_DIRECTORY=/proc/none', f'VIGIL_STORE={URL}'] if job.is_direct else []
        self.host.run('env', *direct, 'vigil', 'run', job.name, *every, '--',
                      'false' if fails else 'true', statuses=(int(fails),))
        job.is_failing = fails
        self.pass_time()

    def run(self, job, fails, *every):
        self.run_command(job, fails, *every)
        self.expect_result(job)
        listed = {x['job']: x.get('every') for x in json.loads(self.host.get('/v1/jobs'))['list']}
        assert listed[job.name] == job.every, f'{job.name} has lost its schedule'

    # ---- Actions.

    def change_result(self, job):
        self.run(job, not job.is_failing, *self.random.choice([[], [job.every]]))

    def repeat_result(self, job):
        self.run(job, job.is_failing, job.every)

    def toggle_mute(self, job):
        job.is_muted = not job.is_muted
        self.host.run('vigil', 'mute', '-s', URL, job.name, '9d' if job.is_muted else '0')
        # The host's next report shows the server that the mute has ended.
        self.pass_time()
        self.pass_time()
        self.expect_result(job)

    def restart(self, _):
        self.host.stop_server()
        self.host.start_server()
        self.pass_time()

    def pause(self, _):
        """The fast jobs become late in this time."""
        for _ in range(7):
            self.pass_time(120)

    def hang_and_vanish(self, _):
        """Sends only the start of a run, because a client would repeat it at unknown times."""
        job = self.jobs['direct-slow']
        self.run(job, False)
        self.host.run('vigil', 'run', '-s', '/run/month/pod', job.name, '--max-time=1m', '--', 'true')
        start = read(max(glob.glob('pod/runs/0/*'))).splitlines(keepends=True)[0]
        path = f'/v1/run?id={uuid.uuid4()}'
        self.host.request('POST', path, start)
        for _ in range(2):
            self.pass_time(40)
            self.run_command(job, False)
        self.expect_alert(job, 'JobHung')
        self.host.request('POST', path, start)
        if self.random.random() < 0.5:
            self.restart(job)
        self.pause(job)
        job.is_failing = True
        self.expect_result(job)


History(*sys.argv[1:]).play()
