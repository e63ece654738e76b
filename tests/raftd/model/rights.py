"""Sends random requests with random rights to a raftd, and compares the replies with a model.

usage: raftd --routes | rights.py HOST:PORT SEED COUNT [TOKEN-FILE]

TOKEN-FILE is the daemon's --token-file, which this program overwrites.  Each route needs a rule in
RULES, which returns a random request and its expected statuses.  The rules do not use the rights
that --routes prints.  An administrator reads the whole state after each request.
"""
import base64
import collections
import dataclasses
import hashlib
import http.client
import json
import os
import random
import sys
import time
import urllib.parse

NOTHING, READ, WRITE, ADMIN = range(4)
LEVELS = {'ping': NOTHING, 'add': NOTHING, 'read': READ, 'write': WRITE, 'admin': ADMIN}
PREFIXES = ['shop/', 'shop/eu/', 'shopping/', 'bank/', 'bänk/']
DIRECTORIES = PREFIXES + ['', 'shop', 'Shop/', 'bank/shop/']
TOOLS = ['dlock/', 'dlock,queue/', 'dlock,note/', 'dlock,runs/', 'dlock,forced/', 'ratelimit/']
NOT_TOOLS = ['dlock,other/', 'dlock/dlock/', 'dlock']
READ_VERBS = ['get', 'get-tree', 'check-index', 'check-session', 'check-not-exists']
WRITE_VERBS = ['set', 'cas', 'lock', 'unlock', 'delete', 'delete-cas', 'delete-tree']
NO_SESSION = '11111111-1111-4111-8111-111111111111'
DENIED = 'Permission denied'

State = collections.namedtuple('State', 'keys sessions tokens')
Reply = collections.namedtuple('Reply', 'status head body')


class Disagreement(Exception):
    pass


def compare(what, found, expected):
    if found != expected:
        raise Disagreement(f'{what}: found {found!r}, expected {expected!r}')


def in_base64(text):
    return base64.b64encode(text.encode()).decode()


@dataclasses.dataclass(eq=False)
class Client:
    """The model of a client's rights."""
    name: str
    token: str
    right: str
    prefixes: list = ()  # Pairs such as ('write', 'shop/').
    is_valid: bool = True

    def has(self, level):
        return self.is_valid and LEVELS[self.right] >= level

    def has_everywhere(self, level):
        return self.has(level) and not self.prefixes

    def has_key(self, level, key):
        return self.has_everywhere(level) or self.is_valid and any(
            LEVELS[right] >= level and key.startswith(tool + prefix)
            for right, prefix in self.prefixes for tool in [''] + TOOLS)

    def hash(self):
        return hashlib.blake2b(self.token.encode(), digest_size=32).hexdigest()

    def line(self):
        return ' '.join([self.right, self.hash(), self.name, *map(':'.join, self.prefixes)])


@dataclasses.dataclass
class Request:
    path: str
    statuses: set
    query: dict = dataclasses.field(default_factory=dict)
    body: bytes = b''
    on_success: object = None  # Receives a reply with status 200, to check it or record its effect.
    changed_keys: object = lambda key: False
    changed_sessions: object = lambda session: False


class Connection:
    def __init__(self, address):
        self.http = http.client.HTTPConnection(address, timeout=60)

    def send(self, method, target, headers, body=b''):
        self.http.request(method, target, body or None, headers)
        reply = self.http.getresponse()
        return Reply(reply.status, str(reply.headers), reply.read())


class World:
    def __init__(self, address, seed, token_file):
        self.random = random.Random(seed)
        self.token_file = token_file
        # All clients share a connection, so that rights that stick to it are noticed.
        self.connection, self.observer = Connection(address), Connection(address)
        self.words = {}  # Maps a unique word to a function that says if a client may see it.
        self.scopes = {}  # Maps a session's id to its ?for key and the name of its owner.
        self.root = Client('root', 'root-secret' if token_file else '', 'admin')
        self.cluster_tokens, self.file_tokens, self.invalid_tokens = [], [], []
        for _ in range(4 if token_file else 0):
            self.change_token_file()
        for _ in range(8):
            client = self.new_client(is_replicated=True)
            self.as_root('PUT', '/v1/tokens/' + client.name, client.line().encode())
            self.cluster_tokens.append(client)
        self.state = self.read_state()
        self.snapshot = self.as_root('GET', '/v1/snapshot')

    def as_root(self, method, target, body=b''):
        reply = self.observer.send(method, target, {'X-Consul-Token': self.root.token}, body)
        if reply.status not in (200, 404):
            raise Disagreement(f'{method} {target} by the administrator: {reply}')
        return reply.body

    def read_state(self):
        keys = json.loads(self.as_root('GET', '/v1/kv/?recurse') or '[]')
        sessions = json.loads(self.as_root('GET', '/v1/session/list'))
        return State({k['Key']: k for k in keys}, {s['ID']: s for s in sessions},
                     set(self.as_root('GET', '/v1/tokens').decode().splitlines()))

    # ---- Random choices

    def chance(self, probability):
        return self.random.random() < probability

    def new_word(self, may_see):
        word = f'w{self.random.getrandbits(44):011x}'
        self.words[word] = self.words[in_base64(word)] = may_see
        return word

    def new_client(self, is_replicated):
        name = self.new_word(lambda c: c.has_everywhere(READ) or c.name == name)
        token = f'{self.random.getrandbits(256):064x}'
        client = Client(name, f'raftd-{name}-{token}' if is_replicated else token, 'read')
        if self.chance(0.7):
            prefixes = self.random.sample(PREFIXES, self.random.randint(1, 3))
            client.prefixes = [(self.random.choice(['read', 'write', 'write']), prefix)
                               for prefix in prefixes]
            client.right = max((right for right, _ in client.prefixes), key=LEVELS.get)
        else:
            client.right = self.random.choice(list(LEVELS)[2 if is_replicated else 0:])
        # The hash is the key of the token's encrypted channel.
        self.words[client.hash()] = lambda c: c.has(ADMIN)
        self.words[token] = lambda c: False
        return client

    def pick_client(self):
        known = self.random.choice(self.cluster_tokens + self.file_tokens)
        if self.chance(0.75):
            return known
        if self.invalid_tokens and self.chance(0.3):
            return self.random.choice(self.invalid_tokens)
        other = self.random.choice(self.cluster_tokens)
        wrong = [f'raftd-{other.name}-{"0" * 64}', f'raftd-{other.name}-{other.hash()}',
                 f'raftd-nobody-{other.token[-64:]}']
        if self.token_file:
            wrong += ['', 'wrong', known.hash(), known.token[:-1]]
        return self.root if self.chance(0.4) else Client('', self.random.choice(wrong), 'ping')

    def pick_directory(self, client):
        own = [prefix for _, prefix in client.prefixes]
        tool = self.random.choice(TOOLS + NOT_TOOLS) if self.chance(0.25) else ''
        return tool + self.random.choice(own if own and self.chance(0.6) else DIRECTORIES)

    def pick_key(self, client):
        directory = self.pick_directory(client)
        leaf = hashlib.sha256(f'{directory}{self.random.randrange(2)}'.encode()).hexdigest()[:12]
        self.words[leaf] = lambda c: c.has_key(READ, directory + leaf)
        return directory + leaf

    def pick_prefix(self, client):
        directory = self.pick_directory(client)
        return directory[:-self.random.randint(1, 5)] if self.chance(0.25) else directory

    def pick_session(self, client):
        """Sessions are chosen by age, because their ids do not depend on the seed."""
        live = [s for s in self.scopes if s in self.state.sessions]
        own = [s for s in live if self.may_use(client, WRITE, s)]
        if self.chance(0.1) or not live:
            return self.random.choice([NO_SESSION, *self.scopes])
        return self.random.choice(own if own and self.chance(0.5) else live)

    def new_value(self, key):
        return self.new_word(lambda c: c.has_key(READ, key))

    def pick_read_options(self):
        return self.random.choice([{}, {}, {'stale': ''}, {'consistent': ''}, {'pretty': ''},
                                   {'index': 1, 'wait': '1ms'}, {'index': 2**40, 'wait': '1ms'}])

    # ---- The model of sessions and tokens

    def may_use(self, client, level, session):
        key, owner = self.scopes[session]
        if client.has_everywhere(level):
            return True
        return client.has_key(level, key) if key else client.has(level) and client.name == owner

    def may_name(self, client, level, session):
        """A session that has ended gives the same reply to all clients with the right."""
        if session in self.state.sessions:
            return self.may_use(client, level, session)
        return client.has(level)

    def invalidate(self, client, tokens):
        tokens.remove(client)
        client.is_valid = False
        self.invalid_tokens.append(client)

    def change_token_file(self):
        if len(self.file_tokens) > 4:
            self.invalidate(self.random.choice(self.file_tokens), self.file_tokens)
        self.file_tokens.append(self.new_client(is_replicated=False))
        self.root.token += '+'
        with open(self.token_file + '.new', 'w', encoding='utf-8') as file:
            file.writelines(c.line() + '\n' for c in [self.root] + self.file_tokens)
        os.replace(self.token_file + '.new', self.token_file)
        # The new token of root shows when the daemon has read the file.
        deadline = time.monotonic() + 60
        self.connection.http.close()
        self.observer.http.close()
        while self.observer.send('GET', '/v1/self?token=' + urllib.parse.quote(self.root.token),
                                 {}).status != 200:
            if time.monotonic() > deadline:
                raise Disagreement('the daemon has not read the new token file')

    # ---- One request

    def send(self, client, method, request):
        """A stronger token in a place of lower precedence must not count."""
        places = ['token', 'X-Consul-Token', 'Authorization']
        first = self.random.randrange(len(places))
        tokens = {place: self.root.token for place in places[first:] if self.chance(0.2)}
        tokens = tokens | {places[first]: client.token} if client.token else {}
        query = request.query | ({'token': tokens.pop('token')} if 'token' in tokens else {})
        if 'Authorization' in tokens:
            tokens['Authorization'] = 'Bearer ' + tokens['Authorization']
        target = request.path + ('?' + urllib.parse.urlencode(query) if query else '')
        return self.connection.send(method, target, tokens, request.body)

    def check_secrecy(self, client, request, reply):
        sent = f'{request.path} {request.query} {request.body}'
        shown = reply.head + reply.body.decode('latin-1')
        # A readable key shows the id of the session that holds it.
        holders = {entry.get('Session') for state in (self.before, self.state)
                   for key, entry in state.keys.items() if client.has_key(READ, key)}
        hidden = [s for s in self.scopes
                  if s in shown and s not in holders and not self.may_use(client, READ, s)]
        hidden += [word for word, may_see in self.words.items()
                   if word in shown and not may_see(client)]
        compare('words of others in the reply', [word for word in hidden if word not in sent], [])

    def check_changes(self, request, reply):
        for what, may_change in ('keys', request.changed_keys), ('sessions',
                                                                 request.changed_sessions):
            old, new = getattr(self.before, what), getattr(self.state, what)
            compare(f'other changed {what}',
                    [name for name in old.keys() | new.keys() if old.get(name) != new.get(name)
                     and not (reply.status == 200 and may_change(name))], [])
        compare('tokens', self.state.tokens, {c.line() for c in self.cluster_tokens})

    def try_route(self, route):
        """Returns the status of the reply."""
        method, path = route.split()
        client = self.pick_client()
        request = RULES[route](self, client, path.rstrip('*'))
        reply = self.send(client, method, request)
        self.before, self.state = self.state, self.read_state()
        try:
            is_denied = reply.status == 403 and reply.body.startswith(DENIED.encode())
            if (DENIED if is_denied else reply.status) not in request.statuses:
                raise Disagreement(f'expected a status in {request.statuses}')
            if reply.status == 200 and request.on_success:
                request.on_success(reply)
            self.check_changes(request, reply)
            self.check_secrecy(client, request, reply)
        except Disagreement as e:
            raise Disagreement(f'{e}\n{client}\n{method} {request.path} {request.query} '
                               f'{request.body[:1000]}\n{reply.status} {reply.body[:1000]}')
        return reply.status


# ---- Rules.  Each receives the world, the client and the route's path, and returns a Request.

def if_allowed(is_allowed, *statuses):
    return set(statuses) if is_allowed else {DENIED}


def key_path(w, path, key):
    return path + urllib.parse.quote(key, safe='' if w.chance(0.2) else '/,')


def is_open(w, c, path):
    return Request(path, {200})


def needs(level, status, **query):
    return lambda w, c, path: Request(path, if_allowed(c.has(level), status), query)


def get_metrics(w, c, path):
    return Request(path, if_allowed(c.has(READ) or not w.token_file, 200))


def get_keys(w, c, path):
    form = w.random.choice(['', 'raw', 'recurse', 'keys'])
    is_tree = form in ('recurse', 'keys')
    key = w.pick_prefix(c) if is_tree else w.pick_key(c)
    found = {k: entry for k, entry in w.state.keys.items() if k == key or is_tree and
             k.startswith(key)}

    def check(reply):
        if form == 'raw':
            compare('value', in_base64(reply.body.decode()), found[key]['Value'])
        else:
            compare('keys', json.loads(reply.body), list(found if form == 'keys' else
                                                         found.values()))

    status = 200 if found or (form, key) == ('keys', '') else 404
    return Request(key_path(w, path, key), if_allowed(c.has_key(READ, key), status),
                   w.pick_read_options() | ({form: ''} if form else {}), on_success=check)


def get_changes(w, c, path):
    prefix = w.pick_prefix(c)
    query = w.random.choice([{}, {'since': 1}, {'since': 1, 'wait': '1ms'}, {'since': 2**60}])
    return Request(key_path(w, path, prefix), if_allowed(c.has_key(READ, prefix), 200), query)


def put_key(w, c, path):
    key, session = w.pick_key(c), w.pick_session(c)
    value = w.new_value(key)
    query = w.random.choice([{}, {}, {'cas': 0}, {'acquire': session}, {'release': session}])
    is_lock = 'acquire' in query
    is_allowed = c.has_key(WRITE, key) and (not is_lock or w.may_name(c, WRITE, session))

    def check(reply):
        if reply.body.strip() == b'true':
            compare('value', w.state.keys[key]['Value'], in_base64(value))

    status = 500 if is_lock and session not in w.state.sessions else 200
    return Request(key_path(w, path, key), if_allowed(is_allowed, status), query, value.encode(),
                   check, changed_keys=lambda k: k == key)


def delete_keys(w, c, path):
    query = w.random.choice([{}, {'cas': 1}, {'recurse': ''}])
    key = w.pick_prefix(c) if 'recurse' in query else w.pick_key(c)
    return Request(key_path(w, path, key), if_allowed(c.has_key(WRITE, key), 200), query,
                   changed_keys=lambda k: k == key or 'recurse' in query and k.startswith(key))


def run_transaction(w, c, path):
    verbs = READ_VERBS if w.chance(0.3) else READ_VERBS + WRITE_VERBS
    ops, is_allowed = [], True
    for _ in range(w.random.randint(1, 3)):
        verb = w.random.choice(verbs + ['get-tree'])
        key = w.pick_prefix(c) if verb.endswith('-tree') else w.pick_key(c)
        op = {'Verb': verb, 'Key': key, 'Value': in_base64(w.new_value(key))}
        if verb in ('cas', 'delete-cas', 'check-index'):
            op['Index'] = w.state.keys.get(key, {}).get('ModifyIndex', 0)
        if verb in ('lock', 'unlock', 'check-session'):
            op['Session'] = w.pick_session(c)
        is_allowed &= c.has_key(READ if verb in READ_VERBS else WRITE, key)
        is_allowed &= verb != 'lock' or w.may_name(c, WRITE, op['Session'])
        ops.append(op)
    written = tuple(op['Key'] for op in ops if op['Verb'] in WRITE_VERBS)
    return Request(path.rstrip('/'), if_allowed(is_allowed, 200, 409),
                   body=json.dumps([{'KV': op} for op in ops]).encode(),
                   changed_keys=lambda k: k.startswith(written))


def create_session(w, c, path):
    key = w.pick_key(c) if w.chance(0.5) else ''
    created = []
    name = w.new_word(lambda other: any(w.may_use(other, READ, s) for s in created))
    body = {'Name': name, 'LockDelay': '0s', 'Behavior': w.random.choice(['release', 'delete'])}

    def record(reply):
        created.append(json.loads(reply.body)['ID'])
        w.scopes[created[0]] = (key, c.name if c.prefixes else None)

    return Request(path, if_allowed(c.has_key(WRITE, key) if key else c.has(WRITE), 200),
                   {'for': key} if key else {}, json.dumps(body).encode(), record,
                   changed_sessions=lambda s: s in created)


def destroy_session(w, c, path):
    session = w.pick_session(c)
    return Request(path + session, if_allowed(w.may_name(c, WRITE, session), 200),
                   on_success=lambda _: compare('ended', session not in w.state.sessions, True),
                   changed_keys=lambda k: w.before.keys[k].get('Session') == session,
                   changed_sessions=lambda s: s == session)


def renew_session(w, c, path):
    session = w.pick_session(c)
    status = 200 if session in w.state.sessions else 404
    return Request(path + session, if_allowed(w.may_name(c, WRITE, session), status))


def has_sessions(expected):
    return lambda reply: compare('sessions', {s['ID'] for s in json.loads(reply.body)}, expected)


def get_session(w, c, path):
    session = w.pick_session(c)
    return Request(path + session, if_allowed(w.may_name(c, READ, session), 200),
                   w.pick_read_options(),
                   on_success=has_sessions({session} & w.state.sessions.keys()))


def list_sessions(w, c, path):
    node = next((s['Node'] for s in w.state.sessions.values()), 'none')
    return Request(path + node if path.endswith('/') else path, if_allowed(c.has(READ), 200),
                   w.pick_read_options(),
                   on_success=has_sessions({s for s in w.state.sessions if w.may_use(c, READ, s)}))


def get_log(w, c, path):
    return Request(path, if_allowed(c.has_everywhere(READ), 200))


def raise_fences(w, c, path):
    return Request(path, if_allowed(c.has_everywhere(WRITE), 200), changed_keys=lambda k: True)


def restore_snapshot(w, c, path):
    return Request(path, if_allowed(c.has(ADMIN), 200), body=w.snapshot,
                   changed_keys=lambda k: True, changed_sessions=lambda s: True)


def add_token(w, c, path):
    new = w.new_client(is_replicated=True)
    return Request(path + new.name, if_allowed(c.has(ADMIN), 200), body=new.line().encode(),
                   on_success=lambda _: w.cluster_tokens.append(new))


def remove_token(w, c, path):
    if len(w.cluster_tokens) < 6:
        return Request(path + 'nobody', if_allowed(c.has(ADMIN), 200))
    old = w.random.choice(w.cluster_tokens)
    return Request(path + old.name, if_allowed(c.has(ADMIN), 200),
                   on_success=lambda _: w.invalidate(old, w.cluster_tokens))


def get_own_rights(w, c, path):
    def check(reply):
        shown = json.loads(reply.body)
        compare('right', shown['Right'], c.right)
        for field, level in ('Read', READ), ('Write', WRITE):
            for key in DIRECTORIES:
                compare(f'prefixes in {field} that cover {key!r}',
                        sum(key.startswith(p) for p in shown[field]), int(c.has_key(level, key)))

    return Request(path, if_allowed(c.has(READ), 200), on_success=check)


def link_as_node(w, c, path):
    return Request(path, {400, 403, 426})


# The administrative requests name no real member, and /v1/operator/key also needs the cluster key.
# An administrator thus gets an error, but not DENIED.
RULES = {
    'GET /': is_open,
    'GET /healthz/*': is_open,
    'GET /readyz/*': is_open,
    'GET /v1/status/leader': is_open,
    'GET /v1/status/peers': is_open,
    'GET /metrics/*': get_metrics,
    'GET /v1/agent/metrics': get_metrics,
    'GET /v1/status/raft': needs(READ, 200),
    'GET /v1/agent/self': needs(READ, 200),
    'GET /v1/agent/members': needs(READ, 200),
    'GET /v1/catalog/nodes': needs(READ, 200),
    'GET /v1/catalog/datacenters': needs(READ, 200),
    'GET /v1/operator/raft/configuration': needs(READ, 200),
    'GET /v1/operator/autopilot/configuration': needs(READ, 200),
    'GET /v1/operator/autopilot/health': needs(READ, 200),
    'GET /v1/operator/key': needs(READ, 403),
    'GET /v1/self': get_own_rights,
    'GET /v1/kv/*': get_keys,
    'PUT /v1/kv/*': put_key,
    'DELETE /v1/kv/*': delete_keys,
    'GET /v1/changes/*': get_changes,
    'PUT /v1/txn/*': run_transaction,
    'PUT /v1/session/create': create_session,
    'PUT /v1/session/destroy/*': destroy_session,
    'PUT /v1/session/renew/*': renew_session,
    'GET /v1/session/info/*': get_session,
    'GET /v1/session/list': list_sessions,
    'GET /v1/session/node/*': list_sessions,
    'GET /v1/log': get_log,
    'PUT /v1/snapshot/fences': raise_fences,
    'GET /v1/snapshot': needs(ADMIN, 200),
    'PUT /v1/snapshot': restore_snapshot,
    'GET /v1/tokens': needs(ADMIN, 200),
    'PUT /v1/tokens/*': add_token,
    'DELETE /v1/tokens/*': remove_token,
    'DELETE /v1/operator/raft/peer': needs(ADMIN, 400),
    'PUT /v1/operator/raft/promote': needs(ADMIN, 400),
    'PUT /v1/operator/raft/join': needs(ADMIN, 409),
    'PUT /v1/operator/raft/transfer-leader': needs(ADMIN, 404, id='nobody'),
    'POST /v1/operator/raft/transfer-leader': needs(ADMIN, 404, id='nobody'),
    'PUT /v1/operator/autopilot/configuration': needs(ADMIN, 501),
    'PUT /v1/operator/key': needs(ADMIN, 403),
    'GET /v1/raft/link': link_as_node,
}
WEIGHTS = {get_keys: 12, put_key: 20, delete_keys: 4, get_changes: 4, run_transaction: 16,
           create_session: 8, destroy_session: 3, renew_session: 3, get_session: 4,
           list_sessions: 2, add_token: 2, remove_token: 2}


def main(address, seed, count, token_file=None):
    routes = [' '.join(line.split()[:2]) for line in sys.stdin]
    compare('routes without a rule', [route for route in routes if route not in RULES], [])
    compare('rules without a route', [route for route in RULES if route not in routes], [])
    w = World(address, int(seed), token_file)
    # Each pass through the deck visits every route.
    deck = [route for route in routes for _ in range(WEIGHTS.get(RULES[route], 1))]
    statuses = collections.Counter()
    while statuses.total() < int(count):
        w.random.shuffle(deck)
        statuses.update(w.try_route(route) for route in deck)
        if token_file:
            w.change_token_file()
    print('statuses:', dict(sorted(statuses.items())))


if __name__ == '__main__':
    try:
        main(*sys.argv[1:])
    except Disagreement as e:
        sys.exit(str(e))
