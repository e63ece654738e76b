"""A host with stopped clocks, a crontab, webhook receivers and an optional vigil server.

It needs its own mount, network and PID namespaces, in which it is root.
"""
import fcntl
import glob
import http.client
import http.server
import json
import os
import re
import socket
import struct
import subprocess
import time
import uuid

SERVER_PORT, RECEIVER_PORT = 8520, 8521
STORE = '/var/lib/shoal/vigil'
NS = 10**9
TIMEOUT = 60


def wait_for(condition):
    deadline = time.monotonic() + TIMEOUT
    while not condition():
        if time.monotonic() > deadline:
            raise TimeoutError(condition.__name__)
        time.sleep(0.001)


def read(path):
    with open(path) as file:
        return file.read()


def write(path, text, mode='w'):
    with open(path, mode) as file:
        file.write(text)


class Receiver(http.server.BaseHTTPRequestHandler):
    """Receiver N acts as the file N.behavior says, and logs each message in the file N.inbox.

    A rejected message is logged at its first attempt, and is never accepted.
    """
    rejected = set()

    def do_POST(self):
        name = self.path[1:]
        message = json.dumps(json.loads(self.rfile.read(int(self.headers['Content-Length']))))
        status = {'works': 200, 'is down': 503, 'rejects': 400}[read(f'{name}.behavior')]
        if status != 503 and (name, message) in self.rejected:
            status = 400
        elif status != 503:
            write(f'{name}.inbox', message + '\n', 'a')
        if status == 400:
            self.rejected.add((name, message))
        self.send_response(status)
        self.send_header('Content-Length', '0')
        self.end_headers()

    def log_message(self, *_):
        pass


def isolate():
    """Hides the machine's crontabs, stores and boot id, and brings up the loopback interface."""
    subprocess.run(['sh', '-ec', '''
        mount -t tmpfs -o mode=755 none /run
        mkdir -p /run/month /run/etc/cron.d
        cp /etc/passwd /etc/group /etc/ld.so.cache /run/etc
        touch /run/month/boot_id
        mount --bind /run/month/boot_id /proc/sys/kernel/random/boot_id
        mount -t tmpfs -o mode=755 none /var/lib
        mount -t tmpfs -o mode=755 none /var/spool
        mount --bind /run/etc /etc'''], check=True)
    os.chdir('/run/month')
    siocsifflags, iff_up = 0x8914, 1
    with socket.socket() as any_socket:
        fcntl.ioctl(any_socket, siocsifflags, struct.pack('16sh22x', b'lo', iff_up))


class Host:
    def __init__(self, preload, now, receiver_count):
        os.umask(0o022)
        isolate()
        self.env = {'PATH': os.environ['PATH'], 'HOME': '/run/month', 'TZ': 'UTC',
                    'LD_PRELOAD': preload, 'VIGIL_HOST': 'old',
                    'VIGIL_RECEIVERS': '/run/month/receivers'}
        self.clock = os.open('clock', os.O_RDWR | os.O_CREAT)
        self.server = None
        self.boot(now - 3600)
        self.set_time(now)
        self.start_receivers(receiver_count)

    def start_receivers(self, count):
        for i in range(count):
            write('receivers', f'webhook http://127.0.0.1:{RECEIVER_PORT}/{i}\n', 'a')
            write(f'{i}.behavior', 'works')
            write(f'{i}.inbox', '')
        os.chmod('receivers', 0o600)
        with http.server.HTTPServer(('127.0.0.1', RECEIVER_PORT), Receiver) as listener:
            self.receiver_pid = os.fork()
            if self.receiver_pid == 0:
                listener.serve_forever()

    def boot(self, at):
        self.booted_at, self.asleep = at, 0
        write('boot_id', f'{uuid.uuid4()}\n')

    def set_time(self, now):
        """Writes the struct of tests/programs/month_clock.h."""
        self.now = now
        clocks = now * NS, (now - self.booted_at) * NS, self.asleep * NS
        os.pwrite(self.clock, struct.pack('4q', *clocks, True), 0)

    def spawn(self, *argv):
        return subprocess.Popen(argv, env=self.env, text=True, stdin=subprocess.PIPE,
                                stdout=subprocess.PIPE)

    def run(self, *argv, statuses=(0,)):
        result = subprocess.run(argv, env=self.env, text=True, capture_output=True)
        if result.returncode not in statuses:
            raise RuntimeError(result)
        return result.stdout

    def start_server(self):
        with open('server.log', 'a') as log:
            self.server = subprocess.Popen(
                ['vigil', 'serve', '-s', '/run/month/server', '--gather', '0', '--port-file',
                 'port', '--listen', f'127.0.0.1:{SERVER_PORT}'], env=self.env, stderr=log)
        wait_for(lambda: os.path.exists('port') or self.server.poll() is not None)
        if self.server.poll() is not None:
            raise RuntimeError(read('server.log'))
        os.remove('port')

    def stop_server(self):
        self.server.terminate()
        self.server.wait(TIMEOUT)

    def get(self, path):
        return self.request('GET', path)

    def request(self, method, path, body=None):
        connection = http.client.HTTPConnection('127.0.0.1', SERVER_PORT, timeout=TIMEOUT)
        connection.request(method, path, body)
        reply = connection.getresponse()
        text = reply.read().decode()
        connection.close()
        if reply.status != 200:
            raise RuntimeError(f'{path}: {reply.status} {text}')
        return text

    def thread_states(self):
        return [re.findall(r'\n(?:State|voluntary_ctxt_switches):\s(\w+)', read(path))
                for pid in (self.server.pid, self.receiver_pid)
                for path in glob.glob(f'/proc/{pid}/task/*/status')]

    def is_server_idle(self):
        states = self.thread_states()
        return all(state[0] == 'S' for state in states) and states == self.thread_states()

    def let_server_work(self):
        """A request wakes the server.  A step of the clock would time out a running delivery."""
        self.get('/healthz')
        wait_for(self.is_server_idle)
