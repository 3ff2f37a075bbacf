#!/usr/bin/env python3
"""Differential test: sends the same random calls to Consul and to registry, and reports differences between the responses.

  random_calls.py CONSUL REGISTRY [--client] [--seed N] [--count N] [--minutes N]

CONSUL and REGISTRY are the executables. Each runs as a single server or, with --client, as a server plus a client agent that receives
the calls. Both use the same configuration, on separate loopback networks.

A sequence is a list of calls generated from a seed. After each write, the state that it may have changed is also read and compared.
The sequences in sequences.txt run first, followed by generated ones starting at --seed. A sequence stops at its first unintended
difference, or when the responses to a write differ.
Each kind of difference is reported once, with a minimized sequence in the format of sequences.txt. Intended differences are listed in
allow.txt. The script exits with 1 if it finds any others.
"""
import argparse
import base64
import http.client
import json
import os
import random
import re
import select
import signal
import socket
import sys
import time
from urllib.parse import quote, unquote

HERE = os.path.dirname(os.path.abspath(__file__))
sys.dont_write_bytecode = True
sys.path.append(HERE + '/../../dev/bench')
import capture
from bench_cluster import ACL, DNS_PORT, HTTP_PORT, AgentGroup, BenchmarkError

UUID = re.compile(r'[0-9a-f]{8}(?:-[0-9a-f]{4}){3}-[0-9a-f]{12}')

# A placeholder in every name. Each run replaces it with a unique number, so that leftover state such as a lock-delay has no effect.
RUN = '00000'
# Placeholders for the most recently returned ID and the one before it.
LAST, EARLIER = 'LAST-ID', 'EARLIER-ID'
# INDEX is a placeholder for the X-Consul-Index of the previous response. The method "PUT late" sends the body after a delay.

SETTINGS = {
    'performance': {'raft_multiplier': 1},
    'disable_coordinates': True,
    'enable_script_checks': True,
    'check_update_interval': '0s',
    'session_ttl_min': '1s',
    'acl': ACL,
    # A server with ACLs and without a gossip key would otherwise admit no client agent.
    'encrypt_verify_incoming': False,
    'log_level': 'warn',
}
# Each agent's default token is the management token. Requests pass the tokens for these rules as a query parameter.
RULES = [
    'service_prefix "web" { policy = "write" } node_prefix "" { policy = "read" }',
    'service_prefix "" { policy = "read" } key_prefix "" { policy = "write" }',
    'key_prefix "" { policy = "read" } session_prefix "" { policy = "write" } node_prefix "n" { policy = "write" }',
    'query_prefix "" { policy = "write" } event_prefix "" { policy = "write" } agent_prefix "" { policy = "read" }',
]
TOKENS = ['33333333-3333-3333-3333-33333333333%d' % number for number in range(len(RULES))]

# Seconds for which responses may differ after a write, while the agent syncs it to the servers.
SYNC_TIMEOUT_SECONDS = 10


class Side:
    """A running Consul or registry: either one server, or a server and a client agent."""

    def __init__(self, group, client):
        self.group = group
        self.address = group.address(1)
        self.ids = []
        self.index = '0'
        if client:
            server = self.start('s1', 2, server=True, bootstrap_expect=1)
            agent = self.start('n1', 1, retry_join=[server.address], retry_interval='1s')
        else:
            agent = self.start('n1', 1, server=True, bootstrap_expect=1)
        try:
            group.wait_until_passing(agent)
        except BenchmarkError as error:
            # The summary of a test run shows only the first lines of this message.
            sys.exit('%s failed to start: %s\n%s' % (group.program, error, self.log_tails(15)))
        self.create_tokens()

    def start(self, node, host, **settings):
        node_id = '11111111-2222-3333-4444-5555555555' + node.encode().hex()[:2]
        return self.group.start(node, host, node_id=node_id, **SETTINGS, **settings)

    def create_tokens(self):
        for token, rules in zip(TOKENS, RULES):
            self.call('PUT', '/v1/acl/policy', json.dumps({'Name': token, 'Rules': rules}))
            created = self.call('PUT', '/v1/acl/token', json.dumps({'SecretID': token, 'AccessorID': token, 'Policies': [{'Name': token}]}))
            assert created[0] == 200, created

    def is_alive(self):
        return all(agent.is_running() for agent in self.group.agents)

    def log_tails(self, lines):
        """Returns the last lines of each agent's log, starting with the agents that have exited."""
        agents = sorted(self.group.agents, key=lambda agent: agent.is_running())
        return ''.join(line for agent in agents for line in open(agent.log_file).readlines()[-lines:])

    def call(self, method, path, body=None, late=False):
        """Returns the status, the headers with lowercase names, and the body. Status 0 means that no response was received.

        With `late`, the body is sent after the headers, in two delayed chunks.
        """
        content = b'' if body is None else body.encode()
        head = '%s %s HTTP/1.1\r\nHost: localhost\r\nConnection: close\r\n' % (method, path)
        if body is not None:
            head += 'Content-Length: %d\r\n' % len(content)
        with socket.create_connection((self.address, HTTP_PORT), timeout=30) as connection:
            response = http.client.HTTPResponse(connection, method=method)
            try:
                for chunk in [head.encode() + b'\r\n', content[:1], content[1:]] if late else [head.encode() + b'\r\n' + content]:
                    connection.sendall(chunk)
                    late and time.sleep(0.01)
                response.begin()
                return response.status, {name.lower(): value for name, value in response.getheaders()}, response.read()
            except (http.client.HTTPException, OSError) as error:
                return 0, {}, repr(error).encode()

    def wait(self, path):
        """Starts a blocking query. Returns its connection and the current response body."""
        _, headers, text = self.call('GET', path)
        connection = socket.create_connection((self.address, HTTP_PORT))
        change = '%sindex=%s&wait=60s' % ('&' if '?' in path else '?', headers.get('x-consul-index'))
        connection.sendall(('GET %s%s HTTP/1.1\r\nHost: localhost\r\n\r\n' % (path, change)).encode())
        return connection, text

    def resolve(self, kind, name, retries=3):
        """Sends a DNS query and returns the result like `call`. The status is the response code, or 0 on timeout. Records are sorted."""
        try:
            response = capture.dns_parse(capture.dns_query((self.address, DNS_PORT), name, kind))
        except TimeoutError:  # Retry, as a resolver would.
            return self.resolve(kind, name, retries - 1) if retries else (0, {}, b'')
        records = {part: sorted(response[part], key=json.dumps) for part in ('answer', 'authority', 'additional')}
        return response['rcode'], {}, json.dumps({**records, 'aa': response['aa'], 'tc': response['tc']}).encode()

    def send(self, call, run):
        """Sends one call of a sequence.

        Replaces the placeholders in the request with the values of this cluster and run, and normalizes those values in the response.
        """
        method, path, body = call
        substitutions = [
            (RUN, '%05d' % run),
            (LAST, self.ids[-1] if self.ids else 'none'),
            (EARLIER, self.ids[-2] if len(self.ids) > 1 else 'none'),
            ('INDEX', self.index),
            ('127.0.0.1', self.address),
            ('1.0.0.127', '.'.join(reversed(self.address.split('.')))),
        ]
        for word, value in substitutions:
            path = path.replace(word, value)
            body = body and body.replace(word, value)
        method, _, form = method.partition(' ')
        status, headers, content = self.resolve(form, path) if method == 'DNS' else self.call(method, path, body, form == 'late')
        self.index = headers.get('x-consul-index', self.index)
        text = content.decode(errors='replace')
        if method in ('PUT', 'POST') and status == 200:
            self.ids += [each for each in UUID.findall(text) if each not in self.ids]
        for word, value in substitutions[:1] + substitutions[4:]:
            text = text.replace(value, word)
        text = re.sub(re.escape(self.address[:-1]), '127.0.0.', text)
        for number, value in enumerate(self.ids):
            text = text.replace(value, 'id-%d' % number)
        return status, headers, text


# ---------------------------------------------------------------------------------------------------------------- call generation


class Choices:
    """Generates realistic calls. Some have an unusual or invalid field or parameter."""

    NAMES = ['web' + RUN, 'db' + RUN]
    IDS = NAMES + ['web%s-1' % RUN, 'web%s/a' % RUN]
    CHECKS = ['alive' + RUN, 'service:web' + RUN, 'service:web%s-1' % RUN, 'service:web%s:1' % RUN]
    NODES = ['node' + RUN, 'other' + RUN]
    KEYS = [RUN + rest for rest in ('/a', '/b', '/a/b', '/a/c', '/dir/', '/ü', '/a b', '/A', '')]
    TAGS = [['v1'], ['v1', 'primary'], [], None], [['a', 'a'], [''], 'v1', [1], ['V1']]
    META = [{'version': '1'}, {'version': '2', 'a-b': ''}, {}, None], [{'a b': 'c'}, {'consul-x': '1'}, {'x': 1}, {'x' * 129: 'y'}, {'': 'x'}]
    DURATION = ['1h', '90m', '10m'], ['', None, '10', 'x', '-5s', '1d', 3600000000000, 1.5, '0s']
    STATUS = ['passing', 'warning', 'critical'], ['', 'ok', 'PASSING', None]
    ADDRESS = ['10.0.0.1', '', 'db.example'], ['0.0.0.0', '::', 7, None, 'a b']
    PORT = [80, 8080, 0], ['80', -1, 70000, None, 1.5]

    # The fields of each object: valid values, then unusual ones. Node names and service IDs always use the same letter case, because
    # Consul otherwise removes services or orphans their checks. Check IDs avoid the ones that Consul generates.
    CHECK = {
        'Name': (['alive', ''], [None, 5]),
        'CheckID': (CHECKS[:1], ['', 'a b']),
        'ID': (CHECKS[:1], ['']),
        'Status': STATUS,
        'Notes': (['text'], [None]),
        'Timeout': DURATION,
        'DeregisterCriticalServiceAfter': DURATION,
        'SuccessBeforePassing': ([0, 2], [-1, '2']),
        'FailuresBeforeCritical': ([0, 2], [-1]),
        'OutputMaxSize': ([0, 10], [-1]),
        'Header': ([{'A': ['b']}, None], [{'A': 'b'}]),
        'Method': (['GET', 'PUT', ''], [5]),
    }
    # Consul delays the first run of a check by a random fraction of its interval.
    KINDS = [
        {'TCP': '127.0.0.1:1', 'Interval': '1s'},
        {'HTTP': 'http://127.0.0.1:1/', 'Interval': '1s'},
        {'GRPC': '127.0.0.1:1', 'Interval': '1s'},
        {'Args': ['true'], 'Interval': '1s'},
    ] + 10 * [{'TTL': '30m'}]
    WRONG_KINDS = [{}, {'TTL': '10s', 'Interval': '1h'}, {'HTTP': 'x'}, {'TTL': 1800000000000}, {'TTL': '0s'}, {'TCP': '127.0.0.1:1'}, {'Script': 'true', 'Interval': '1h'}]
    SERVICE = {
        'ID': (IDS, ['', 'a b' + RUN, None]),
        'Tags': TAGS,
        'Port': PORT,
        'Address': ADDRESS,
        'Meta': META,
        'EnableTagOverride': ([True, False], ['true', None]),
        'Weights': ([{'Passing': 3, 'Warning': 1}, None], [{'Passing': 0}, {'Warning': 1}, {'Passing': -1, 'Warning': 1}, {'Passing': 'x'}, {}]),
        'TaggedAddresses': ([{'wan': {'Address': '1.2.3.4', 'Port': 1}}, None], [{'wan': '1.2.3.4'}, {'x': {}}]),
        'Kind': ([''], ['typical', 'x', None]),
    }
    NODE_SERVICE = {**SERVICE, 'Service': (NAMES, ['', None, 'WEB' + RUN])}
    NODE_CHECK = {
        'CheckID': (CHECKS, ['', None]),
        'Name': (['alive', ''], []),
        'Status': STATUS,
        'ServiceID': (IDS, ['', 'none']),
        'Node': (NODES, ['']),
        'Output': (['text', ''], []),
        'Definition': ([{}, {'HTTP': 'http://x/', 'Interval': '10s'}], [{'Interval': 10}, None, {'Interval': 'x'}]),
    }
    SESSION = {
        'Name': (['x', ''], [None]),
        'Node': (['n1', ''], NODES + ['none']),
        'TTL': (['1h', '24h', ''], ['10', 10, '25h', '0s', '1ms', 'x']),
        'Behavior': (['release', 'delete', ''], ['x']),
        'LockDelay': (['1s', '0s', 1, '15s'], ['61s', '', 'x', 0]),
        'Checks': ([['serfHealth'], [], None], [['none'], [CHECKS[1]]]),
        'NodeChecks': ([['serfHealth'], []], [['none'], None]),
        'ServiceChecks': ([[], None], [[{'ID': 'none'}], [{'ID': CHECKS[1]}]]),
    }
    VALUE = [base64.b64encode(value).decode() for value in (b'a', b'value', b'')] + [None], ['%%', 'dg', 'dg=', 'd g==']
    # Keys are never empty: after a transaction deletes all keys, Consul 1.7.3 crashes on the next write.
    KV_STEP = {
        'Key': (KEYS, []),
        'Value': VALUE,
        'Flags': ([0, 5], ['5', -1]),
        'Index': ([0, 1, 999999], ['x']),
        'Session': ([LAST, EARLIER], ['none', '']),
    }
    KV_VERBS = 'set get delete cas get-tree check-index check-not-exists delete-tree delete-cas lock unlock check-session'.split()
    QUERY = {
        'Name': (['query' + RUN, 'other' + RUN], ['', None, LAST]),
        'Session': ([''], [LAST, 'none']),
        'DNS': ([{'TTL': '5s'}, {}], [{'TTL': ''}, {'TTL': 'x'}, {'TTL': '-1s'}, None]),
        'Token': ([''], []),
        'Template': ([{}], [{'Type': 'name_prefix_match'}, {'Type': 'x'}, None]),
    }
    QUERY_SERVICE = {
        'OnlyPassing': ([True, False], ['x']),
        'Tags': TAGS,
        'Near': (['', '_agent'], []),
        'NodeMeta': ([{}, {'a': 'b'}], [None]),
        'ServiceMeta': ([{'version': '1'}], [None]),
        'Failover': ([{}], [{'NearestN': -1}, {'NearestN': 1}, {'Datacenters': ['dc2']}, None]),
        'IgnoreCheckIDs': ([CHECKS[:1], None], []),
    }
    FILTERS = {
        'nodes': ['Node == n1', 'Meta.version == 1', 'Meta is empty', 'Address matches "^10"', 'ID == ""'],
        'node': ['Service == "web%s"' % RUN, 'Tags contains v1', '"v1" in Tags', 'Port != 80', 'Weights.Passing == 3', 'Meta.version == 1', 'ID matches "1$"'],
        'service': ['ServicePort == 80', '"v1" in ServiceTags', 'ServiceMeta.version != 1', 'ServiceTags is empty', 'NodeMeta is not empty', 'not Node == n1'],
        'checks': ['Status == passing', 'Status != passing and ServiceName != ""', 'CheckID == serfHealth', 'ServiceID == "web%s"' % RUN, 'Notes is empty'],
        'health': ['Service.Port == 80', 'Checks.Status == passing', 'Checks.Status != passing', 'Service.Tags contains v1', 'Node.Meta is empty', 'Checks is empty'],
    }
    WRONG_FILTERS = ['Node ==', 'Unknown == 1', '', 'Port < 3', 'Node == "a" or', 'Port == x', '(Node == a', 'Status is empty']

    def __init__(self, seed):
        self.random = random.Random(seed)
        # Limit each sequence to one or two API groups, so that its calls interact.
        self.tokens = [self.random.choice(TOKENS)] if self.chance(0.2) else []
        self.groups = self.random.choices([self.agent, self.catalog, self.kv, self.session, self.query, self.other], k=self.random.choice([1, 1, 2]))

    def one(self, *values):
        return self.random.choice(values)

    def chance(self, probability):
        return self.random.random() < probability

    def object(self, members, **fixed):
        """Returns an object with a random subset of the fields.

        In one object out of four, one field gets an unusual value. The name of that field is sometimes in a different case style.
        """
        result = {**fixed, **{name: self.one(*members[name][0]) for name in members if self.chance(0.3)}}
        if self.chance(0.25):
            odd = self.one(*members)
            result[odd] = self.one(*members[odd][1] or members[odd][0])
            if self.chance(0.3):
                old = re.sub('(?<=[a-z])(?=[A-Z])', '_', odd).lower() if members in (self.SERVICE, self.CHECK) else odd
                result[self.one(odd.lower(), odd.upper(), old)] = result.pop(odd)
        return result

    def check(self, **fixed):
        return self.object(self.CHECK, **fixed, **self.one(*self.KINDS if self.chance(0.9) else self.WRONG_KINDS))

    def parameters(self, *choices, wrong=()):
        """Returns a query string that includes each valid parameter with a probability of 20%, and each invalid one with 3%."""
        chosen = [choice for choice in choices if self.chance(0.2)] + [choice for choice in wrong if self.chance(0.03)]
        return '?' + '&'.join(chosen) if chosen else ''

    def filter(self, kind):
        return 'filter=' + quote(self.one(*self.FILTERS[kind] if self.chance(0.85) else self.WRONG_FILTERS))

    def read(self, kind, path, *parameters):
        common = ['pretty', 'stale', 'consistent', 'dc=dc1', 'node-meta=version:1']
        return 'GET', path + self.parameters(self.filter(kind), *parameters, wrong=common + ['dc=none', 'index=x', 'wait=x', 'max_stale=1s']), None

    def call(self):
        method, path, body = self.one(*self.groups)()
        if not isinstance(body, (str, type(None))):
            body = json.dumps(body, ensure_ascii=False)
        if self.tokens and method[:3] != 'DNS' and self.chance(0.5):
            path += '%stoken=%s' % ('&' if '?' in path else '?', self.tokens[0])
        return method + ' late' if body and self.chance(0.05) else method, path, body

    def agent(self):
        name, identifier, check = self.one(*self.NAMES), quote(self.one(*self.IDS, 'none')), quote(self.one(*self.CHECKS, 'none'))
        checks = self.one({}, {}, {'Check': self.check()}, {'Checks': [self.check(), {'TTL': '30m'}]})
        service = self.object(self.SERVICE, Name=name if self.chance(0.95) else self.one('', None, 5, 'API' + RUN, name + '_x', name + '.y'), **checks)
        return self.one(
            ('PUT', '/v1/agent/service/register' + self.parameters('replace-existing-checks=true', wrong=['ns=default', 'replace-existing-checks=x']), service),
            ('PUT', '/v1/agent/service/register', service),
            ('PUT', '/v1/agent/service/register', service),
            ('PUT', '/v1/agent/service/deregister/' + identifier, None),
            ('PUT', '/v1/agent/service/maintenance/' + identifier + self.one('?enable=true&reason=x', '?enable=true', '?enable=false', '?enable=x', ''), None),
            ('PUT', '/v1/agent/check/register', self.check(Name='alive', **self.one({}, {'ServiceID': self.one(*self.IDS)}))),
            ('PUT', '/v1/agent/check/deregister/' + check, None),
            ('PUT', '/v1/agent/check/%s/%s' % (self.one('pass', 'warn', 'fail'), check) + self.parameters('note=text'), None),
            ('PUT', '/v1/agent/check/update/' + check, self.object({'Status': self.STATUS, 'Output': (['text', ''], [None, 5])}, Status='passing')),
            ('GET', '/v1/agent/service/' + identifier, None),
            ('GET', '/v1/agent/health/service/%s' % self.one('id/' + identifier, 'name/' + name) + self.parameters('format=text'), None),
            self.read('node', '/v1/agent/services'),
            self.read('checks', '/v1/agent/checks'),
            self.health(),
        )

    def registration(self):
        members = {
            'ID': (['11111111-2222-3333-4444-1%s%06d' % (RUN, n) for n in (1, 2)], ['x', '', None]),
            'NodeMeta': self.META,
            'TaggedAddresses': ([{'wan': '1.1.1.1'}, None], [{'wan': 1}]),
            'SkipNodeUpdate': ([True, False], ['x']),
            'Datacenter': (['dc1', ''], ['none']),
        }
        parts = {}
        if self.chance(0.6):
            parts['Service'] = self.object(self.NODE_SERVICE, Service=self.one(*self.NAMES))
        if self.chance(0.3):
            parts['Check'] = self.object(self.NODE_CHECK, Name='alive')
        if self.chance(0.15):
            parts['Checks'] = [self.object(self.NODE_CHECK, Name='alive') for _ in range(2)]
        node = self.one(*self.NODES) if self.chance(0.9) else self.one('', None, 'a b' + RUN)
        address = '10.1.1.1' if self.chance(0.9) else self.one('', None, 'host.example')
        return self.object(members, Node=node, Address=address, **parts)

    def catalog(self):
        node, name = self.one(*self.NODES, 'n1'), self.one(*self.NAMES)
        removal = {'ServiceID': (self.IDS, ['']), 'CheckID': (self.CHECKS, ['']), 'Datacenter': (['dc1'], ['none'])}
        return self.one(
            ('PUT', '/v1/catalog/register', self.registration()),
            ('PUT', '/v1/catalog/register', self.registration()),
            ('PUT', '/v1/catalog/register', self.registration()),
            ('PUT', '/v1/catalog/deregister', self.object(removal, Node=self.one(*self.NODES))),
            ('PUT', '/v1/txn', [self.catalog_step() for _ in range(self.one(1, 2))]),
            self.read('nodes', '/v1/catalog/nodes'),
            self.read('service', '/v1/catalog/service/' + name, 'tag=v1', 'tag=primary'),
            self.read('node', '/v1/catalog/%s/%s' % (self.one('node', 'node-services'), node)),
            self.read('service', '/v1/catalog/connect/' + name),
            ('GET', '/v1/catalog/services' + self.parameters('node-meta=version:1'), None),
            self.health(),
            self.health(),
            self.dns(),
        )

    def catalog_step(self):
        verb = {'Verb': self.one('set', 'set', 'get', 'delete', 'cas', 'delete-cas', 'x')}
        node = self.one(*self.NODES)
        # The ID belongs to no other name, and deletions have none. Otherwise registry would select the node by its ID.
        node_id = '' if 'delete' in verb['Verb'] else self.one('', '11111111-2222-3333-4444-2%s%06d' % (RUN, self.NODES.index(node)))
        return self.one(
            {'Node': {**verb, 'Node': {'Node': node, 'ID': node_id, 'Address': '10.2.2.2'}}},
            {'Service': {**verb, 'Node': node, 'Service': self.object(self.NODE_SERVICE, Service=self.one(*self.NAMES), ID=self.one(*self.IDS, '', ''))}},
            {'Check': {**verb, 'Check': self.object(self.NODE_CHECK, Node=node, CheckID=self.one(*self.CHECKS, '', ''), Name='alive')}},
        )

    def health(self):
        name, node = self.one(*self.NAMES), self.one(*self.NODES, 'n1')
        passing = ['passing', 'passing=false', 'tag=v1']
        return self.one(
            self.read('health', '/v1/health/service/' + name, *passing),
            self.read('health', '/v1/health/service/' + name + self.one('?passing=x', '?passing=1', '?passing=')),
            self.read('health', '/v1/health/connect/' + name, *passing),
            self.read('checks', '/v1/health/checks/' + name),
            self.read('checks', '/v1/health/node/' + node),
            self.read('checks', '/v1/health/state/' + self.one('any', 'passing', 'warning', 'critical', 'x')),
        )

    def kv(self):
        key = quote(self.one(*self.KEYS))
        lock = self.one('acquire', 'release') + '=' + self.one(LAST, EARLIER, 'none')
        steps = []
        for _ in range(self.one(1, 2, 3)):
            verb = self.one(*self.KV_VERBS) if self.chance(0.95) else self.one('x', '', 'SET')
            steps.append({'KV': self.object(self.KV_STEP, Verb=verb, Key=self.one(*self.KEYS), Value=self.VALUE[0][0])})
        return self.one(
            ('PUT', '/v1/kv/' + key + self.parameters('flags=7', 'cas=0', 'cas=1', wrong=['flags=x', 'cas=x', lock]), self.one('a', 'b', '', 'long' * 9)),
            ('PUT', '/v1/kv/' + key, self.one('a', 'b')),
            ('PUT', '/v1/txn', steps),
            ('PUT', '/v1/txn', steps),
            ('DELETE', '/v1/kv/' + key + self.parameters('recurse', 'cas=0', 'cas=1', wrong=['cas=x']), None),
            ('GET', '/v1/kv/' + key + self.parameters('recurse', 'keys', 'raw', 'separator=/', 'separator=', 'pretty', wrong=['recurse=false', 'stale']), None),
        )

    def session(self):
        identifier = self.one(LAST, LAST, EARLIER, 'none', '11111111-2222-3333-4444-555555555555', '')
        return self.one(
            ('PUT', '/v1/session/create', self.object(self.SESSION)),
            ('PUT', '/v1/session/create', self.object(self.SESSION, LockDelay=self.one('0s', '1h', '10s'))),
            ('PUT', '/v1/session/create', None),
            ('PUT', '/v1/session/renew/' + identifier, None),
            ('PUT', '/v1/session/destroy/' + identifier, None),
            ('GET', '/v1/session/info/' + identifier, None),
            ('GET', '/v1/session/node/' + self.one('n1', 'none', ''), None),
            ('PUT', '/v1/kv/%s?%s=%s' % (quote(self.one(*self.KEYS[:3])), self.one('acquire', 'acquire', 'release'), identifier), self.one('a', 'b')),
            ('PUT', '/v1/kv/%s?%s=%s' % (quote(self.one(*self.KEYS[:3])), self.one('acquire', 'acquire', 'release'), LAST), self.one('a', 'b')),
            self.kv(),
        )

    def query(self):
        service = self.object(self.QUERY_SERVICE, Service=self.one(*self.NAMES)) if self.chance(0.95) else self.one({}, None, {'Service': ''})
        query = self.object(self.QUERY, Name='query' + RUN, Service=service)
        identifier = self.one(LAST, LAST, 'query' + RUN, 'none', '11111111-2222-3333-4444-555555555555')
        return self.one(
            ('POST', '/v1/query', query),
            ('POST', '/v1/query', query),
            ('PUT', '/v1/query/' + identifier, query),
            ('DELETE', '/v1/query/' + identifier, None),
            ('GET', '/v1/query/' + identifier, None),
            ('GET', '/v1/query/' + identifier + self.one('/execute' + self.parameters('limit=1', wrong=['limit=x']), '/explain'), None),
            ('PUT', '/v1/catalog/register', self.registration()),
            ('DNS ' + self.one('A', 'SRV'), 'query%s.query.consul' % RUN, None),
        )

    def dns(self):
        name, node = self.one(*self.NAMES, 'none', 'WEB' + RUN), self.one(*self.NODES, 'n1')
        services = ['%s.service.consul', 'v1.%s.service.consul', '%s.service.dc1.consul', '_%s._tcp.service.consul', '_%s._v1.service.consul', '%s.consul']
        return self.one(
            ('DNS ' + self.one('A', 'A', 'SRV', 'SRV', 'ANY', 'AAAA'), self.one(*services) % name, None),
            ('DNS ' + self.one('A', 'ANY', 'AAAA', 'TXT'), node + self.one('.node.consul', '.node.dc1.consul'), None),
            ('DNS ' + self.one('SOA', 'NS', 'A'), 'consul', None),
            ('DNS PTR', '1.0.0.127.in-addr.arpa', None),
            ('DNS A', '0a010101.addr.consul', None),
        )

    def other(self):
        paths = '/v1/kv/ /v1/agent/services /v1/catalog/nodes /v1/session/create /v1/health/state /v1/none /v1/ /v1/agent/check/pass/'
        paths += ' /v1/status/peers /v1/status/leader /v1/catalog/service/ /v1/event/fire/ /v1/agent/service/register /v1/txn /v1/catalog/datacenters'
        event = '/v1/event/fire/event' + RUN
        return self.one(
            (self.one('HEAD', 'OPTIONS'), self.one(*paths.split()), None),
            (self.one('POST', 'GET', 'DELETE', 'PUT'), self.one(*paths.split()), self.one(None, '{}', '[', 'null', '""', '{"a":1}{', '[]')),
            ('PUT', event + self.parameters('node=^n', 'service=x', 'service=x&tag=v1', wrong=['tag=v1', 'node=(', 'dc=none']), self.one('text', None, '')),
            ('GET', '/v1/event/list?name=event' + RUN, None),
            self.agent(),
            self.dns(),
        )


def effects(call):
    """Returns the reads that show the effects of a write, or an empty list if the call is not a write."""
    method, path, _ = call
    if method.split(' ')[0] in ('GET', 'HEAD', 'OPTIONS', 'DNS'):
        return []
    agent = ['/v1/agent/services', '/v1/agent/checks', '/v1/catalog/node/n1', '/v1/health/node/n1']
    catalog = ['/v1/catalog/nodes', '/v1/health/state/any'] + ['/v1/health/service/' + name for name in Choices.NAMES]
    store = ['/v1/kv/%s?recurse' % RUN, '/v1/session/list']
    paths = {'agent': agent, 'catalog': catalog, 'kv': store, 'session': store, 'txn': store + catalog, 'query': ['/v1/query']}
    return [('GET', read, None) for read in paths.get(path.split('/')[2], [])]


# ------------------------------------------------------------------------------------------------------------------- comparison

HEADERS = ['content-type', 'x-consul-knownleader', 'x-consul-effective-consistency', 'location', 'allow', 'content-encoding']
# Fields whose values are not compared.
IGNORED_VALUES = {'CreateIndex', 'ModifyIndex', 'Index', 'LTime', 'LastContact', 'ContentHash'}
# Fields that registry returns and Consul 1.9.8 does not. See ConformanceIT.
ADDED = {'Since', 'consul-version'}
ABSENT = '(absent)'


def comparable(text):
    """Returns the parsed JSON without the values that may differ, or the text itself if it is not JSON."""
    try:
        value = json.loads(text)
    except ValueError:
        return text

    def replace(part):
        if isinstance(part, dict):
            return {name: None if name in IGNORED_VALUES else replace(member) for name, member in part.items() if name not in ADDED}
        if isinstance(part, list):
            members = [replace(member) for member in part]
            # These lists are ordered by random IDs, so sort them by the normalized IDs.
            has_ids = members and all(isinstance(each, dict) and str(each.get('ID')).startswith('id-') for each in members)
            return sorted(members, key=lambda each: each['ID']) if has_ids else members
        return '' if isinstance(part, str) and part.startswith(capture.NO_RESULT) else part

    return replace(value)


def diff_values(expected, actual, place=''):
    """Yields the path and both values of each difference."""
    if isinstance(expected, dict) and isinstance(actual, dict):
        for name in dict.fromkeys([*expected, *actual]):
            yield from diff_values(expected.get(name, ABSENT), actual.get(name, ABSENT), '%s.%s' % (place, name))
    elif isinstance(expected, list) and isinstance(actual, list) and len(expected) == len(actual):
        for one, other in zip(expected, actual):
            yield from diff_values(one, other, place + '[]')
    elif isinstance(expected, list) and isinstance(actual, list):
        only = [[each for each in one if each not in other] for one, other in ((expected, actual), (actual, expected))]
        yield '%s: %d != %d entries (%.2000s != %.2000s)' % (place or 'body', len(expected), len(actual), *map(json.dumps, only))
    elif type(expected) is not type(actual) or expected != actual:
        yield '%s: %.100s != %.100s' % (place or 'body', json.dumps(expected), json.dumps(actual))


def differences(call, expected, actual):
    """Returns descriptions of the differences between two responses. Error responses are compared by status only."""
    template = re.sub(r'/[^/]*(%s|-ID|%%|none|[0-9a-f]{8}-)[^/]*' % RUN, '/*', call[1].split('?')[0])
    head = '%s %s ' % (call[0].replace(' late', ''), template)
    if expected[0] != actual[0]:
        token = ' with a token: %.300s' % call[2] if 'token=' in call[1] else ''
        return [head + 'status: %s != %s (%.100s != %.200s)%s' % (expected[0], actual[0], expected[2], actual[2], token)]
    if expected[0] not in (200, 'NOERROR'):
        return []
    found = [*diff_values(comparable(expected[2]), comparable(actual[2]))]
    found += ['%s: %s != %s' % (name, expected[1].get(name), actual[1].get(name)) for name in HEADERS if expected[1].get(name) != actual[1].get(name)]
    # If another service already uses a check ID, registry renames the check to ID@SERVICE. Any other differences result from that, so omit them.
    return [head + each for each in dict.fromkeys([each for each in found if '@' in each] or found)]


class Comparison:
    def __init__(self, consul, registry, allowed):
        self.sides = consul, registry
        self.allowed = allowed
        self.runs = self.calls = 0

    def undeclared(self, found):
        return [each for each in found if not any(pattern.search(each) for pattern in self.allowed)]

    def send(self, call, sync_timeout):
        """Sends a call to both sides and returns the differences. Retries a read until the responses match or the timeout expires."""
        deadline = time.monotonic() + sync_timeout
        while True:
            self.calls += 1
            found = differences(call, *(side.send(call, self.runs) for side in self.sides))
            if not self.undeclared(found) or effects(call) or time.monotonic() > deadline:
                return found
            time.sleep(0.02)

    def wait(self, call):
        """Starts a blocking query on both sides for one of the reads that the write may affect."""
        reads = [path for _, path, _ in effects(call) if not path.startswith('/v1/agent/')]
        if not reads:
            return None
        path = reads[self.calls % len(reads)].replace(RUN, '%05d' % self.runs)
        return path, [side.wait(path) for side in self.sides]

    def missed_wakeups(self, waits, sync_timeout):
        """Returns a difference if the result changed and Consul woke the blocking query, but registry did not."""
        if not waits:
            return []
        path, pairs = waits
        try:
            changed = all(side.call('GET', path)[2] != before for side, (_, before) in zip(self.sides, pairs))
            late = [changed and not select.select([connection], [], [], sync_timeout)[0] for connection, _ in pairs]
            return ['GET %s?index is not woken' % path] if late[1] and not late[0] else []
        finally:
            for connection, _ in pairs:
                connection.close()

    def run(self, sequence, sync_timeout=SYNC_TIMEOUT_SECONDS):
        """Runs a sequence until a difference ends it (see run_call). Returns the differences that allow.txt does not declare."""
        self.runs += 1
        found = next(filter(None, (self.run_call(call, sequence, sync_timeout) for call in sequence)), [])
        for side in self.sides:
            clean(side)
        return self.undeclared(found)

    def run_call(self, call, sequence, sync_timeout):
        """Runs one call and returns the differences that end the sequence.

        A difference ends the sequence if it is not declared as known, or if it leaves the two sides in different states."""
        waits = self.wait(call)
        found = self.send(call, sync_timeout)
        indexes = [side.index for side in self.sides]
        for read in effects(call) if not found else ():
            seen = self.send(read, sync_timeout)
            found = [each for each in seen if '@' in each] or self.undeclared(seen)
            if found:
                break
        for side, index in zip(self.sides, indexes):
            side.index = index
        found = found or self.undeclared(self.missed_wakeups(waits, sync_timeout))
        if not all(side.is_alive() for side in self.sides):
            sys.exit('an agent exited after %s\n%s' % (text(sequence), ''.join(side.log_tails(30) for side in self.sides)))
        # If only one side rejected a write, the states have diverged and later differences are meaningless.
        return found if self.undeclared(found) or effects(call) else []

    def shorten(self, sequence, difference):
        """Returns the sequence without the calls that are not needed to reproduce the difference."""
        for position in reversed(range(len(sequence))):
            rest = sequence[:position] + sequence[position + 1 :]
            if rest and difference in self.run(rest, 1):
                sequence = rest
        return sequence


def clean(side):
    """Deletes the state that a sequence created."""

    def names(path, name=None):
        status, _, listed = side.call('GET', path)
        while status != 200 and side.is_alive():  # On a busy host the cluster may briefly have no leader.
            status, _, listed = side.call('GET', path)
        return [quote(entry[name] if name else entry, safe='') for entry in json.loads(listed) or []]

    for method, path, entries in [
        ('PUT', '/v1/session/destroy/', names('/v1/session/list', 'ID')),
        ('DELETE', '/v1/query/', names('/v1/query', 'ID')),
        ('PUT', '/v1/agent/service/deregister/', names('/v1/agent/services')),
        ('PUT', '/v1/agent/check/deregister/', names('/v1/agent/checks')),
        ('DELETE', '/v1/kv/?recurse', ['']),
    ]:
        for entry in entries:
            side.call(method, path + entry)
    for node in names('/v1/catalog/nodes', 'Node'):
        if node not in ('n1', 's1'):
            side.call('PUT', '/v1/catalog/deregister', json.dumps({'Node': unquote(node)}))
    side.ids.clear()


# -------------------------------------------------------------------------------------------------------------------------- run


def text(sequence):
    return '\n'.join(' | '.join(filter(None, call)) for call in sequence)


def sequences(arguments):
    """Yields the name and the calls of each sequence: first those in sequences.txt, then random ones."""
    with open(os.path.join(HERE, 'sequences.txt')) as file:
        for number, block in enumerate(file.read().strip().split('\n\n'), 1):
            yield 'sequence %d' % number, [tuple((line.split(' | ', 2) + [None])[:3]) for line in block.splitlines()]
    deadline = time.monotonic() + arguments.minutes * 60
    seed = arguments.seed
    while time.monotonic() < deadline and seed < arguments.seed + arguments.count:
        choices = Choices(seed)
        yield 'seed %d' % seed, [choices.call() for _ in range(choices.random.randint(3, 12))]
        seed += 1


def main():
    parser = argparse.ArgumentParser(description=__doc__, formatter_class=argparse.RawDescriptionHelpFormatter)
    parser.add_argument('consul')
    parser.add_argument('registry')
    parser.add_argument('--client', action='store_true')
    parser.add_argument('--seed', type=int, default=1)
    parser.add_argument('--count', type=int, default=10**9)
    parser.add_argument('--minutes', type=float, default=1)
    arguments = parser.parse_args()
    with open(os.path.join(HERE, 'allow.txt')) as file:
        allowed = [re.compile(pattern, re.S) for pattern in re.findall('^random "(.+)" ', file.read(), re.M)]
    signal.signal(signal.SIGTERM, lambda *_: sys.exit('terminated'))
    kinds, count, start = {}, 0, time.monotonic()
    with AgentGroup(arguments.consul) as consul, AgentGroup(arguments.registry) as registry:
        comparison = Comparison(Side(consul, arguments.client), Side(registry, arguments.client), allowed)
        for name, sequence in sequences(arguments):
            count += 1
            for difference in comparison.run(sequence):
                kind = re.sub(r'\d+', '0', difference)
                if kind not in kinds:
                    kinds[kind] = difference
                    print('%s\n  %s\n%s\n' % (name, difference, text(comparison.shorten(sequence, difference))), flush=True)
    print('%d sequences, %d calls in %d s: %d kinds of undeclared differences' % (count, comparison.calls, time.monotonic() - start, len(kinds)))
    sys.exit(1 if kinds else 0)


if __name__ == '__main__':
    main()
