#!/usr/bin/env python3
"""Runs the workloads of a busy site against registry and Consul. docs/reference/benchmarks.md describes the method.

Exits with status 1 if registry does not complete a workload, fails a request, holds an election or loses a lock.
A workload that Consul fails to complete in the same run does not affect the status.

Environment:
  BENCH_PROGRAMS   a comma-separated selection of: registry, baseline, consul (default: all that are available)
  REGISTRY         the registry launcher (default: target/registry/bin/registry)
  BASELINE         the directory of another registry distribution to compare with
  CONSUL           the Consul binary (default: see dev/install/consul.sh)
  VAULT            the Vault binary (default: install conda-forge's build into target/vault)
The agents inherit the environment, including REGISTRY_HEAP and REGISTRY_JAVA_OPTS.
"""
import argparse
import base64
import collections
import contextlib
import dataclasses
import functools
import json
import multiprocessing
import os
import random
import re
import resource
import selectors
import shutil
import socket
import socketserver
import struct
import subprocess
import sys
import threading
import time

sys.dont_write_bytecode = True
from bench_cluster import (EXIT_WITH_PARENT, HOME, HTTP_PORT, TIMEOUT_SECONDS, TOKEN, BenchmarkError, Client,
                           Cluster, RequestError, find_programs, use_x25519, wait_for)


@dataclasses.dataclass(frozen=True)
class Size:
    vault_writes: int = 2048
    store_keys: int = 400_000
    watched_agents: int = 3
    watches_per_agent: int = 5000
    watched_services: int = 1000
    service_changes: int = 60
    inventory_services: int = 5000
    check_interval_seconds: int = 60
    tree_readers: int = 40
    slow_link_seconds: int = 60


SHORT = Size(vault_writes=128, store_keys=6400, watched_agents=1, watches_per_agent=1500, watched_services=100,
             service_changes=5, inventory_services=600, check_interval_seconds=8, tree_readers=12, slow_link_seconds=8)

VAULT_CONNECTIONS = 128
VAULT_VALUE_BYTES = [1000, 2000, 5000, 10_000, 20_000, 50_000, 100_000, 300_000]
TRANSACTION_KEYS = 64
TREE_KEYS, TREE_VALUE_BYTES = 1000, 10_000
UPLOAD_BYTES_PER_SECOND, DOWNLOAD_BYTES_PER_SECOND = 2000, 160_000
BYSTANDER_INTERVAL_SECONDS = 0.5
# How long parallel requests continue after the first failure, so that the report shows how many fail.
ABORT_DELAY_SECONDS = 20
APPLICATION_RULES = '\n'.join(f'{kind}_prefix "" {{ policy = "write" }}' for kind in ('key', 'service', 'node', 'session', 'agent'))


def require(condition, problem):
    if not condition:
        raise BenchmarkError(problem)


def run_together(tasks):
    """Runs each task in its own thread, waits for all of them, and raises the first exception."""
    errors = []

    def run(task):
        try:
            task()
        except Exception as error:
            errors.append(error)

    threads = [threading.Thread(target=run, args=[task], daemon=True) for task in tasks]
    for thread in threads:
        thread.start()
    for thread in threads:
        thread.join()
    if errors:
        raise errors[0]


def for_each(items, action, connect, connections):
    """Calls action(client, item) for each item, on parallel connections. Raises the first error at the end."""
    remaining, errors = iter(items), []

    def work():
        with connect() as client:
            for item in remaining:
                try:
                    action(client, item)
                except BenchmarkError as error:
                    errors.append((error, time.monotonic() + ABORT_DELAY_SECONDS))
                if errors and time.monotonic() > errors[0][1]:
                    return

    run_together([work] * connections)
    if errors:
        raise errors[0][0]


def value_of(key, length):
    """Returns incompressible bytes that depend only on the arguments."""
    return random.Random(key).randbytes(length)


def transaction(keys, length):
    operation = b'{"KV":{"Verb":"set","Key":"%s","Value":"%s"}}'
    return b'[%s]' % b','.join(operation % (key.encode(), base64.b64encode(value_of(key, length))) for key in keys)


def verify_value(client, key, length):
    require(base64.b64encode(value_of(key, length)) in client.call('GET', f'/v1/kv/{key}'), f'{key} has the wrong value')


def run_bystander(pipe, address, ca_file, token, session):
    """Sends the bystander's requests until the pipe is readable, then reports the failures and the slowest request.

    Runs in its own process, so that the load generator's use of the interpreter lock does not add to the latencies.
    """
    actions = {
        'session renewal': lambda client: client.put(f'/v1/session/renew/{session}'),
        'lock read': lambda client: client.get(f'/v1/kv/locks/{session}?consistent'),
        'TTL update': lambda client: client.put('/v1/agent/check/pass/service:bystander'),
        'KV write': lambda client: client.put('/v1/kv/bystander', os.urandom(100)),
        'DNS query': lambda client: client.resolve('bystander'),
    }
    failures, latencies = [], []
    connected = threading.Barrier(len(actions), lambda: pipe.send('ready'))

    def repeat(name):
        with Client(address, ca_file, token, failures) as client:
            # The first request includes the TLS handshake and is not timed.
            with contextlib.suppress(RequestError):
                actions[name](client)
            connected.wait()
            while True:
                start = time.monotonic()
                with contextlib.suppress(RequestError):
                    actions[name](client)
                latencies.append((time.monotonic() - start, name))
                if pipe.poll(BYSTANDER_INTERVAL_SECONDS):
                    return

    run_together(functools.partial(repeat, name) for name in actions)
    pipe.send((failures, max(latencies)))


class Run:
    """The state and the results of one workload on one cluster."""

    def __init__(self, cluster, token, size):
        self.cluster, self.token, self.size = cluster, token, size
        self.agent = cluster.clients[0]
        self.failures = []
        self.error = self.elections = None
        self.lost_locks = 0
        self.slowest_request = (0, 'none')

    def connect(self, agent=None):
        """Returns a client with the application's token, whose failures count toward the result."""
        return (agent or self.agent).connect(self.token, self.failures)

    @contextlib.contextmanager
    def bystander(self, agent=None):
        """Runs a bystander on the agent until the context exits."""
        agent = agent or self.agent
        with agent.connect(self.token) as client:
            client.put('/v1/agent/service/register', {'Name': 'bystander', 'Check': {'TTL': '1h', 'Status': 'passing'}})
            # DNS uses stale reads, so every server must know the service.
            for server in self.cluster.servers:
                wait_for("the bystander's service", lambda: agent.name in (
                    entry['Node']['Node'] for entry in server.get('/v1/health/service/bystander?passing&stale')))
            session = client.put('/v1/session/create', {'TTL': '15s'})['ID']
            require(client.put(f'/v1/kv/locks/{session}?acquire={session}'), 'the bystander failed to acquire its lock')
        pipe, child_pipe = multiprocessing.Pipe()
        arguments = [child_pipe, agent.address, agent.ca_file, self.token, session]
        multiprocessing.get_context('spawn').Process(target=run_bystander, args=arguments, daemon=True).start()
        child_pipe.close()
        pipe.recv()
        try:
            yield
        finally:
            try:
                lock = wait_for("the bystander's lock", lambda: agent.get(f'/v1/kv/locks/{session}?consistent'))
                self.lost_locks += lock[0].get('Session') != session
            finally:
                pipe.send('stop')
                failures, slowest_request = pipe.recv()
                self.failures += [f'bystander: {failure}' for failure in failures]
                self.slowest_request = max(self.slowest_request, slowest_request)

    def term(self):
        reports = [wait_for('the Raft term', lambda: server.get('/v1/agent/self')) for server in self.cluster.servers]
        return max(int(report['Stats']['raft']['term']) for report in reports)

    def measure(self, workload):
        """Runs the workload, and returns the cells of its table row."""
        cluster = self.cluster
        term, cpu_before, start = self.term(), cluster.cpu_seconds(), time.monotonic()
        try:
            try:
                workload(self)
            finally:
                self.elections = self.term() - term
            for agent in cluster.agents:
                require(agent.is_running(), f'{agent.name} exited with status {agent.process.returncode}')
        except BenchmarkError as error:
            self.error = error
        return ['no' if self.error else 'yes', len(self.failures), 'unknown' if self.elections is None else self.elections,
                self.lost_locks, round(time.monotonic() - start), round(cluster.cpu_seconds() - cpu_before),
                '%.2f (%s)' % self.slowest_request,
                *(round(max(agent.peak_rss_mb() for agent in agents)) for agents in (cluster.servers, cluster.clients))]

    def has_passed(self):
        return not (self.error or self.failures or self.elections or self.lost_locks)

    def print_problems(self):
        if self.error:
            print(f'  not completed: {self.error}', file=sys.stderr)
        similar = collections.defaultdict(list)
        for failure in self.failures:
            similar[re.sub(r'\d+', '', failure)].append(failure)
        for failures in sorted(similar.values(), key=len, reverse=True)[:10]:
            print(f'  {len(failures)} failed: {failures[0]}', file=sys.stderr)


def vault_requests(run):
    def write_and_read(client, number):
        key, length = f'vault/logical/{number}', VAULT_VALUE_BYTES[number % len(VAULT_VALUE_BYTES)]
        client.call('PUT', '/v1/txn', transaction([key], length))
        verify_value(client, key, length)

    with run.bystander():
        for_each(range(run.size.vault_writes), write_and_read, run.connect, VAULT_CONNECTIONS)


def vault_store(run):
    prefix = 'vault/sys/expire/id/auth/approle/login/'
    numbers = random.Random(0)
    keys = [f'{prefix}{numbers.getrandbits(128):032x}' for _ in range(run.size.store_keys)]
    sample = keys[::len(keys) // 100]

    def write(client, first):
        client.call('PUT', '/v1/txn', transaction(keys[first:first + TRANSACTION_KEYS], 900))

    def verify(client):
        listed = client.get(f'/v1/kv/{prefix}?keys&separator=/')
        require(listed == sorted(keys), f'the {len(listed)} listed keys differ from the {len(keys)} written keys')
        for key in sample:
            verify_value(client, key, 900)

    def wait_for_version(version):
        for server in run.cluster.servers:
            wait_for(f'version {version} on {server.name}', lambda: server.get('/v1/kv/version?raw&stale') == version)

    with run.bystander(), run.connect() as client, run.agent.connect(TOKEN, run.failures) as operator:
        for_each(range(0, len(keys), TRANSACTION_KEYS), write, run.connect, 4)
        verify(client)
        client.put('/v1/kv/version', '1')
        snapshot = operator.call('GET', '/v1/snapshot')
        client.call('DELETE', f'/v1/kv/{sample[0]}')
        client.put('/v1/kv/version', '2')
        wait_for_version(2)
        operator.call('PUT', '/v1/snapshot', snapshot)
        wait_for_version(1)
        verify(client)


@functools.cache
def find_vault():
    """Returns the path of the Vault binary, or None if Vault cannot be installed."""
    if os.environ.get('VAULT'):
        return os.environ['VAULT']
    prefix = f'{HOME}/target/vault'
    if not os.path.exists(f'{prefix}/bin/vault') and shutil.which('micromamba'):
        subprocess.run(['micromamba', 'create', '-y', '-q', '-p', prefix, '--override-channels', '-c', 'conda-forge', 'vault'],
                       stdout=sys.stderr)
    return shutil.which(f'{prefix}/bin/vault')


@contextlib.contextmanager
def vault_server(run):
    """Starts and unseals a Vault that stores its data in the cluster. Yields a function that connects to Vault."""
    address, path = f'{run.cluster.network}.100', f'{run.cluster.directory}/vault'
    storage = {'address': f'{run.agent.address}:{HTTP_PORT}', 'scheme': 'https', 'tls_ca_file': run.agent.ca_file,
               'token': run.token, 'path': 'real-vault/'}
    with open(f'{path}.json', 'w') as file:
        json.dump({'storage': {'consul': storage}, 'api_addr': f'http://{address}:{HTTP_PORT}',
                   'listener': {'tcp': {'address': f'{address}:{HTTP_PORT}', 'tls_disable': True}},
                   'disable_mlock': True, 'disable_cache': True}, file)
    with open(f'{path}.log', 'w') as log:
        vault = subprocess.Popen([*EXIT_WITH_PARENT, find_vault(), 'server', f'-config={path}.json'], stdout=log, stderr=log)
    try:
        with Client(address) as client:
            wait_for('Vault to start', lambda: vault.poll() is not None or client.get('/v1/sys/init'))
            secrets = client.put('/v1/sys/init', {'secret_shares': 1, 'secret_threshold': 1})
            client.put('/v1/sys/unseal', {'key': secrets['keys'][0]})
            wait_for('Vault to become active', lambda: client.get('/v1/sys/health'))
        yield lambda: Client(address, token=secrets['root_token'], failures=run.failures)
    finally:
        vault.kill()
        vault.wait()


def real_vault(run):
    def write_and_read(client, number):
        secret = {'value': value_of(number, VAULT_VALUE_BYTES[number % len(VAULT_VALUE_BYTES)] // 2).hex()}
        client.put(f'/v1/secret/{number}', secret)
        require(client.get(f'/v1/secret/{number}')['data'] == secret, f'secret {number} has the wrong value')

    def read_lock():
        entry = wait_for("Vault's lock", lambda: run.agent.get('/v1/kv/real-vault/core/lock?consistent'))[0]
        return entry.get('Session'), entry['LockIndex']

    with run.bystander(), vault_server(run) as connect, connect() as client:
        client.put('/v1/sys/mounts/secret', {'type': 'kv'})
        lock = read_lock()
        try:
            for_each(range(run.size.vault_writes), write_and_read, connect, VAULT_CONNECTIONS)
        finally:
            run.lost_locks += read_lock() != lock
        require(client.get('/v1/sys/leader')['is_self'], 'Vault is no longer active')


def watches(run):
    size = run.size
    # The port of each service serves as its version.
    ports = [1] * size.watched_services
    outdated, watchers = set(), collections.defaultdict(list)

    def register(client, service):
        client.put('/v1/catalog/register', {'Node': f'host{service % 100}', 'Address': '192.0.2.1',
                                            'Service': {'Service': f'app{service}', 'Port': ports[service]}})

    def block(watcher, service):
        watcher.send('GET', f'/v1/health/service/app{service}?index={watcher.index}&wait=10m')

    def open_watch(_, target):
        agent, service = target
        watcher = connections.enter_context(run.connect(agent))
        watcher.call('GET', f'/v1/health/service/app{service}')
        block(watcher, service)
        watchers[service].append(watcher)

    def receive_responses():
        for key, _ in selector.select(0.05):
            watcher, service = key.data
            selector.unregister(key.fileobj)
            try:
                if [entry['Service']['Port'] for entry in json.loads(watcher.receive())] == [ports[service]]:
                    outdated.discard(watcher)
                block(watcher, service)
                selector.register(watcher.connection.sock, selectors.EVENT_READ, key.data)
            except RequestError:
                watchers[service].remove(watcher)
                outdated.discard(watcher)

    with run.bystander(), contextlib.ExitStack() as connections, selectors.DefaultSelector() as selector, run.connect() as writer:
        for_each(range(size.watched_services), register, run.connect, 8)
        targets = [(agent, number % size.watched_services)
                   for number in range(size.watches_per_agent) for agent in run.cluster.clients[:size.watched_agents]]
        for_each(targets, open_watch, contextlib.nullcontext, 16)
        for service in watchers:
            for watcher in watchers[service]:
                selector.register(watcher.connection.sock, selectors.EVENT_READ, (watcher, service))
        for service in random.Random(0).sample(range(size.watched_services), size.service_changes):
            next_change = time.monotonic() + 1
            ports[service] += 1
            outdated.update(watchers[service])
            register(writer, service)
            while time.monotonic() < next_change:
                receive_responses()
        deadline = time.monotonic() + TIMEOUT_SECONDS
        while outdated:
            require(time.monotonic() < deadline, f'{len(outdated)} watches missed a change')
            receive_responses()
        served = sum(map(len, watchers.values()))
        require(served == len(targets), f'only {served} of {len(targets)} watches were served')


class CheckHandler(socketserver.StreamRequestHandler):
    """Responds to HTTP and gRPC health checks with success, and records the names of the checked services."""

    # Frame types and flags of HTTP/2 (RFC 9113, section 6).
    DATA, HEADERS, SETTINGS = 0, 1, 4
    END_STREAM, ACK, END_HEADERS = 1, 1, 4
    disable_nagle_algorithm = True

    def handle(self):
        with contextlib.suppress(OSError):
            request_line = self.rfile.readline()
            while self.rfile.readline().strip():
                pass
            if request_line.startswith(b'PRI '):
                self.handle_grpc()
            elif request_line:
                self.server.checked.add(request_line.split()[1][1:].decode())
                self.wfile.write(b'HTTP/1.1 200 OK\r\nContent-Length: 2\r\nConnection: close\r\n\r\nok')

    def handle_grpc(self):
        def frame(kind, flags, stream=0, payload=b''):
            return struct.pack('!IBI', len(payload) << 8 | kind, flags, stream) + payload

        def field(name, value):
            return b'\0%c%s%c%s' % (len(name), name, len(value), value)

        self.rfile.read(len(b'SM\r\n\r\n'))
        self.wfile.write(frame(self.SETTINGS, 0))
        while len(header := self.rfile.read(9)) == 9:
            kind, flags, stream = struct.unpack('!3xBBI', header)
            payload = self.rfile.read(int.from_bytes(header[:3], 'big'))
            if kind == self.SETTINGS and not flags & self.ACK:
                self.wfile.write(frame(self.SETTINGS, self.ACK))
            elif kind == self.DATA and payload:
                # The service name follows gRPC's five-byte prefix and the tag and length of the protobuf field.
                self.server.checked.add(payload[7:].decode())
                headers = field(b':status', b'200') + field(b'content-type', b'application/grpc')
                serving = b'\0\0\0\0\2\x08\1'
                self.wfile.write(frame(self.HEADERS, self.END_HEADERS, stream, headers)
                                 + frame(self.DATA, 0, stream, serving)
                                 + frame(self.HEADERS, self.END_HEADERS | self.END_STREAM, stream, field(b'grpc-status', b'0')))


class CheckTarget(socketserver.ThreadingTCPServer):
    """The target of an inventory's checks. It runs until the script exits, because the checks outlive their workload."""

    daemon_threads = True
    request_queue_size = 4096

    def __init__(self):
        super().__init__(('127.0.0.1', 0), CheckHandler)
        self.checked = set()
        threading.Thread(target=self.serve_forever, daemon=True).start()


def inventory(run, agent):
    target, interval = CheckTarget(), run.size.check_interval_seconds
    address = '%s:%d' % target.server_address
    names = [f'item{number}' for number in range(run.size.inventory_services)]
    ttl_names = names[2::3]
    connect = functools.partial(run.connect, agent)

    def register(client, number):
        name = names[number]
        checks = [{'HTTP': f'http://{address}/{name}', 'Interval': f'{interval}s'},
                  {'GRPC': f'{address}/{name}', 'Interval': f'{interval}s'},
                  {'TTL': '10m'}]
        client.put('/v1/agent/service/register', {'Name': name, 'Port': 80, 'Check': checks[number % 3]})

    def are_passing(checks):
        return {check['ServiceID'] for check in checks if check['Status'] == 'passing'}.issuperset(names)

    def run_checks():
        with connect() as client:
            start = time.monotonic()
            for number, name in enumerate(ttl_names):
                time.sleep(max(0, start + interval * number / len(ttl_names) - time.monotonic()))
                client.put(f'/v1/agent/check/pass/service:{name}')
            wait_for('all HTTP and gRPC checks to run', lambda: len(target.checked) == len(names) - len(ttl_names))
            wait_for('all checks to pass on the agent', lambda: are_passing(client.get('/v1/agent/checks').values()), 1)
            wait_for('all checks to pass in the catalog', lambda: are_passing(client.get(f'/v1/health/node/{agent.name}')), 1)

    with run.bystander(agent):
        for_each(range(len(names)), register, connect, 4)
        run_checks()
    leader, follower = run.cluster.leader_and_follower()
    with run.bystander(follower if agent is leader else leader):
        agent.stop()
        target.checked.clear()
        agent.start()
        wait_for(f'{agent.name} to restart', lambda: agent.get('/v1/kv/ready'))
        missing = set(names).difference(agent.get('/v1/agent/services'))
        require(not missing, f'{len(missing)} services are missing after the restart')
        run_checks()


def write_tree(run):
    """Writes a tree of 10 MB, and returns the verified response to a recursive read."""
    keys = [f'tree/{number:04}' for number in range(TREE_KEYS)]
    with run.connect() as client:
        for first in range(0, len(keys), 25):
            client.call('PUT', '/v1/txn', transaction(keys[first:first + 25], TREE_VALUE_BYTES))
        tree = client.call('GET', '/v1/kv/tree/?recurse')
    values = [base64.b64decode(entry['Value']) for entry in json.loads(tree)]
    require(values == [value_of(key, TREE_VALUE_BYTES) for key in keys], 'the tree has the wrong values')
    return tree


def mass_start(run):
    def read(number):
        with run.connect(run.cluster.clients[number % len(run.cluster.clients)]) as client:
            require(client.call('GET', '/v1/kv/tree/?recurse') == tree, 'a reader received the wrong tree')

    with run.bystander():
        tree = write_tree(run)
        run_together(functools.partial(read, number) for number in range(run.size.tree_readers))


def slow_link(run):
    seconds, upload_bytes = run.size.slow_link_seconds, 300_000

    def send_slowly(body):
        for second in range(seconds):
            yield body[second * UPLOAD_BYTES_PER_SECOND:(second + 1) * UPLOAD_BYTES_PER_SECOND]
            time.sleep(1)
        yield body[seconds * UPLOAD_BYTES_PER_SECOND:]

    def read_slowly(response):
        chunks = []
        for _ in range(seconds * 10):
            chunks.append(response.read(DOWNLOAD_BYTES_PER_SECOND // 10))
            time.sleep(0.1)
        return b''.join(chunks) + response.read()

    def upload(number):
        key = f'uploads/{number}'
        path, body = ('/v1/txn', transaction([key], upload_bytes)) if number % 2 else (f'/v1/kv/{key}', value_of(key, upload_bytes))
        with run.connect() as client:
            client.send('PUT', path, send_slowly(body), {'Content-Length': len(body)})
            client.receive()
            verify_value(client, key, upload_bytes)

    def download():
        with run.connect() as client:
            client.send('GET', '/v1/kv/tree/?recurse')
            # Keep the kernel from buffering most of the response on behalf of the reader.
            client.connection.sock.setsockopt(socket.SOL_SOCKET, socket.SO_RCVBUF, 128 * 1024)
            require(client.receive(read_slowly) == tree, 'a slow reader received the wrong tree')

    def use_fast_link():
        end = time.monotonic() + seconds
        with run.connect() as client:
            while time.monotonic() < end:
                time.sleep(1)
                client.call('PUT', '/v1/txn', transaction(['uploads/fast'], 5000))
                require(len(client.get('/v1/kv/tree/00?recurse')) == 100, 'the fast reader received the wrong keys')

    with run.bystander():
        tree = write_tree(run)
        run_together([*(functools.partial(upload, number) for number in range(4)), *[download] * 4, use_fast_link])


WORKLOADS = {
    'vault-requests': vault_requests,
    'vault-store': vault_store,
    'real-vault': real_vault,
    'mass-start': mass_start,
    'slow-link': slow_link,
    'watches': watches,
    'inventory-server': lambda run: inventory(run, run.cluster.leader_and_follower()[1]),
    'inventory-client': lambda run: inventory(run, run.agent),
}
COLUMNS = ['Workload', 'Program', 'Completed', 'Failed requests', 'Elections', 'Lost locks', 'Time, s', 'CPU time, s',
           "Bystander's slowest request, s", 'Peak RSS of a server, MB', 'Peak RSS of a client agent, MB']


def create_application_token(cluster):
    policy = {'Name': 'application', 'Rules': APPLICATION_RULES}
    wait_for('the ACL system', lambda: cluster.servers[0].put('/v1/acl/policy', policy))
    token = cluster.servers[0].put('/v1/acl/token', {'Policies': [{'Name': 'application'}]})
    for agent in cluster.agents:
        wait_for(f'the token on {agent.name}', lambda: agent.get(f'/v1/acl/token/{token["AccessorID"]}?stale'))
    return token['SecretID']


def run_on_new_cluster(name, program, workloads, size, raft_multiplier):
    """Runs the workloads in order, prints a row for each, and returns their Run objects by program name and workload."""
    runs = {}
    with Cluster(program, servers=3, clients=3, secure=True, tls=True, raft_multiplier=raft_multiplier) as cluster:
        token = create_application_token(cluster)
        for workload in workloads:
            run = runs[name, workload] = Run(cluster, token, size)
            print_row([workload, name, *run.measure(WORKLOADS[workload])])
            run.print_problems()
            cluster.keep_logs |= not run.has_passed()
    return runs


def print_row(cells):
    print('| ' + ' | '.join(f'{cell:,}' if isinstance(cell, int) else cell for cell in cells) + ' |', flush=True)


def main():
    use_x25519()
    parser = argparse.ArgumentParser(description=__doc__, formatter_class=argparse.RawDescriptionHelpFormatter)
    parser.add_argument('workloads', nargs='*', metavar='WORKLOAD', help=f'{", ".join(WORKLOADS)} (default: all)')
    parser.add_argument('--short', action='store_true',
                        help='run smaller workloads on one cluster, by default only against registry and without real-vault')
    parser.add_argument('--raft-multiplier', type=int, default=1, metavar='N',
                        help='the election timeout in seconds; raise it on a busy host (default: 1)')
    arguments = parser.parse_args()
    for workload in arguments.workloads:
        if workload not in WORKLOADS:
            parser.error(f'unknown workload "{workload}", expected one of: {", ".join(WORKLOADS)}')
    workloads, size = arguments.workloads or list(WORKLOADS), SHORT if arguments.short else Size()
    if arguments.short:
        os.environ.setdefault('BENCH_PROGRAMS', 'registry')
        if not arguments.workloads:
            workloads.remove('real-vault')
    if 'real-vault' in workloads and not find_vault():
        print('Skipping real-vault, because Vault is not available. Install micromamba or set VAULT.', file=sys.stderr)
        workloads.remove('real-vault')

    max_files, needed_files = resource.getrlimit(resource.RLIMIT_NOFILE)[1], 3 * size.watches_per_agent + 1000
    if 'watches' in workloads and max_files < needed_files:
        sys.exit(f'The watches need {needed_files} open files, but the hard limit is {max_files}. Raise it with ulimit -Hn.')
    resource.setrlimit(resource.RLIMIT_NOFILE, (max_files, max_files))

    programs, runs = find_programs(), {}
    print_row(COLUMNS)
    print('|---|---|---|' + '---:|' * (len(COLUMNS) - 3), flush=True)
    for group in [workloads] if arguments.short else [[workload] for workload in workloads]:
        for name, program in programs.items():
            runs |= run_on_new_cluster(name, program, group, size, arguments.raft_multiplier)

    exempt = [workload for (name, workload), run in runs.items() if name == 'Consul' and run.error]
    failed = [workload for (name, workload), run in runs.items()
              if name == 'registry' and not run.has_passed() and workload not in exempt]
    if failed:
        sys.exit(f'registry failed these workloads: {", ".join(failed)}')


if __name__ == '__main__':
    main()
