#!/usr/bin/env python3
"""Replays an operator's actions against real agents, and fails if Consul survives them but registry does not.

  replay-identity.py REGISTRY CONSUL FILE

REGISTRY and CONSUL are the executables. Each host gets its own network namespace. IdentityReplayTest writes FILE, which has one
step per line. Hosts are named h1, h2 and so on. Lists are separated by commas, and "-" is the empty list.

  start HOST server|client NAME NODE_ID ADDRESS BOOTSTRAP_EXPECT RETRY_JOIN
  kill HOST, leave HOST          stops the agent with SIGKILL or gracefully
  wipe HOST, copy HOST FROM      replaces the data directory
  peers.json HOST                makes the next start a recovery
  override HOST                  deletes raft/suspended
  remove-peer HOST ADDRESS, transfer-leader HOST
  dns ADDRESSES                  points servers.test at the addresses
  partition HOSTS                separates these hosts from the others
  ready                          waits until the first cluster has formed
  wait SECONDS, write SECONDS    lets time pass, without or with writes through every agent
  check                          evaluates the outcome

A program survives if Lab.problems finds nothing. Consul runs only if registry does not survive. Logs of such runs are kept in
the directory FILE.logs.
"""
import collections
import concurrent.futures
import contextlib
import http.client
import itertools
import json
import os
import re
import shutil
import signal
import socket
import subprocess
import sys
import tempfile
import time
import uuid

# The intended differences, as a pattern in the health summary of the affected agent, and the reason.
# docs/internals/cluster-identity.md explains them.
DIFFERENCES = {
    'Two clusters share this gossip pool|servers of several clusters respond':
        'registry never merges two histories, whereas Consul discards one',
    'replaced by a recovery with peers.json':
        'old servers do not vote after a recovery, whereas Consul mixes their logs with the recovered one',
    'its data was written under node ID':
        'a server with a changed node ID may be a clone, so it does not vote',
}

START_TIMEOUT = 60
READY_TIMEOUT = 180
# The check's own writes would make a provisional cluster permanent, so they start only after this time.
QUIET_PERIOD = 30
CONVERGENCE_TIMEOUT = 60

# A violated condition. If it has a host, that agent's health summary may show an intended difference.
Problem = collections.namedtuple('Problem', 'host text')


def sh(script):
    subprocess.run(['sh', '-ec', script], check=True)


def split(text):
    return [] if text == '-' else text.split(',')


def poll(condition, timeout):
    """Returns whether the condition became true before the timeout."""
    deadline = time.monotonic() + timeout
    while not condition():
        if time.monotonic() > deadline:
            return False
        time.sleep(0.5)
    return True


def concurrently(function, hosts):
    """Returns the function's result for each host, as a dictionary."""
    with concurrent.futures.ThreadPoolExecutor(max(1, len(hosts))) as threads:
        return dict(zip(hosts, threads.map(function, hosts)))


class Host:
    """A network namespace with a data directory. Its HTTP API is on a Unix socket, which partitions do not affect."""

    def __init__(self, label, directory):
        self.label = label
        self.directory = directory
        self.data = directory + '/data'
        self.peers_file = self.data + '/raft/peers.json'
        self.config = {}
        self.process = None
        self.side = 0
        # The ID of the host's instance of the service "web". It changes with the data directory.
        self.instance = label
        # The acknowledged keys that this server could have stored.
        self.keys = set()
        os.makedirs(self.data)
        sh(f'ip netns add {label}; ip link add {label} type veth peer name eth0 netns {label}; ip link set {label} master side0 up;'
           f'ip -n {label} link set lo up; ip -n {label} link set eth0 up')

    def __str__(self):
        return f'{self.label} ({self.config["node_name"]})'

    def has_exited(self):
        return self.process.poll() is not None

    def call(self, method, path, timeout=10):
        """Returns the status and the body of the response. The status is 0 if there is no response."""
        with contextlib.closing(http.client.HTTPConnection('localhost')) as connection:
            connection.sock = socket.socket(socket.AF_UNIX)
            connection.sock.settimeout(timeout)
            try:
                connection.sock.connect(self.directory + '/http')
                connection.request(method, '/v1/' + path)
                response = connection.getresponse()
                return response.status, response.read().decode()
            except (OSError, http.client.HTTPException) as error:
                return 0, str(error)

    def list(self, path):
        """Returns the JSON array at a path, which is empty if the request fails."""
        status, body = self.call('GET', path)
        return json.loads(body) if status == 200 else []


class Lab:
    """The hosts that run one program. Each step is the method with its name."""

    def __init__(self, program, directory):
        self.program = program
        self.directory = directory
        self.hosts = {}
        self.starting = []
        self.numbers = itertools.count(1)

    def replay(self, steps):
        """Performs the steps, and returns the remaining problems."""
        for name, *arguments in steps:
            if name != 'start':
                self.await_started()
            result = getattr(self, re.sub(r'\W', '_', name))(*arguments)
        return result

    def close(self):
        for label in self.hosts:
            self.kill(label)
            sh(f'ip link del {label}; ip netns del {label}')

    def host(self, label):
        if label not in self.hosts:
            self.hosts[label] = Host(label, f'{self.directory}/{label}')
        return self.hosts[label]

    def running(self):
        """Returns the hosts whose agent the operator has started and not stopped."""
        return [host for host in self.hosts.values() if host.process]

    def await_started(self):
        for host in self.starting:
            poll(lambda: host.has_exited() or host.call('GET', 'agent/members')[0] == 200, START_TIMEOUT)
        self.starting = []

    def start(self, label, role, name, node_id, address, expect, join):
        host = self.host(label)
        if address != host.config.get('bind_addr'):
            sh(f'ip -n {label} addr flush dev eth0; ip -n {label} addr add {address}/24 dev eth0')
        host.config = {
            'server': role == 'server', 'node_name': name, 'node_id': str(uuid.uuid5(uuid.NAMESPACE_OID, node_id)),
            'bind_addr': address, 'bootstrap_expect': int(expect), 'retry_join': split(join), 'retry_interval': '3s',
            'data_dir': host.data, 'addresses': {'http': f'unix://{host.directory}/http'}, 'disable_update_check': True,
            'service': {'name': 'web', 'id': host.instance}, 'encrypt_verify_incoming': False,
        }
        with open(host.directory + '/agent.json', 'w') as file:
            json.dump(host.config, file)
        if os.path.exists(host.peers_file):
            with open(host.peers_file, 'w') as file:
                json.dump([{'id': host.config['node_id'], 'address': address + ':8300'}], file)
        with open(host.directory + '/agent.log', 'a') as log:
            host.process = subprocess.Popen(
                ['nsenter', f'--net=/run/netns/{label}', self.program, 'agent', '-config-file', host.directory + '/agent.json'],
                stdin=subprocess.DEVNULL, stdout=log, stderr=log)
        self.starting.append(host)

    def kill(self, label):
        host = self.host(label)
        if host.process:
            host.process.kill()
            host.process.wait()
            host.process = None

    def leave(self, label):
        host = self.host(label)
        host.call('PUT', 'agent/leave', START_TIMEOUT)
        poll(host.has_exited, START_TIMEOUT)
        self.kill(label)

    def wipe(self, label):
        host = self.host(label)
        shutil.rmtree(host.data)
        os.mkdir(host.data)
        host.instance = f'{label}-{next(self.numbers)}'
        host.keys = set()

    def copy(self, label, source_label):
        host, source = self.host(label), self.host(source_label)
        if source.process:
            source.process.send_signal(signal.SIGSTOP)
        sh(f'cp -aT {source.data} {host.data}; rm -f {host.peers_file}')
        if source.process:
            source.process.send_signal(signal.SIGCONT)
        host.keys = set(source.keys)

    def peers_json(self, label):
        """Creates the file. Each start writes the host's current node ID and address into it."""
        host = self.host(label)
        sh(f'mkdir -p {host.data}/raft; touch {host.peers_file}')

    def override(self, label):
        sh(f'rm -f {self.host(label).data}/raft/suspended')

    def remove_peer(self, label, address):
        self.host(label).call('DELETE', f'operator/raft/peer?address={address}:8300')

    def transfer_leader(self, label):
        self.host(label).call('POST', 'operator/raft/transfer-leader')

    def dns(self, addresses):
        with open('/etc/hosts', 'w') as file:
            file.write(f'127.0.0.1 localhost {socket.gethostname()}\n')
            file.writelines(f'{address} servers.test\n' for address in split(addresses))

    def partition(self, labels):
        separated = [self.host(label) for label in split(labels)]
        for host in self.hosts.values():
            host.side = int(host in separated)
            sh(f'ip link set {host.label} master side{host.side}')

    def ready(self):
        servers = [host for host in self.running() if host.config['server']]
        if not poll(lambda: len(servers[0].list('status/peers')) == len(servers) and not self.problems(), READY_TIMEOUT):
            raise TimeoutError(f'the first cluster of {self.program} has not formed: {describe(self.problems())}')

    def wait(self, seconds):
        time.sleep(int(seconds))

    def write(self, seconds):
        deadline = time.monotonic() + int(seconds)
        while time.monotonic() < deadline:
            concurrently(lambda host: self.put(host, 1), self.running())
            time.sleep(1)

    def put(self, host, timeout):
        """Writes a new key through an agent. Returns the key, or None if the write was not acknowledged."""
        key = f'replay/{next(self.numbers)}'
        status, body = host.call('PUT', 'kv/' + key, timeout)
        if status != 200 or body.strip() != 'true':
            return None
        for other in self.running():
            if other.config['server'] and other.side == host.side:
                other.keys.add(key)
        return key

    def check(self):
        time.sleep(QUIET_PERIOD)
        return [] if poll(lambda: not self.problems(), CONVERGENCE_TIMEOUT) else self.problems()

    def problems(self):
        """Returns the violations of these conditions:

        1. Every agent that should be running accepts a write.
        2. Agents that list each other as alive read each other's writes.
        3. Every agent lists exactly the instances of the running hosts in its cluster as passing.
        4. Some agent reads each acknowledged write, unless all servers that could have stored it are stopped or wiped.
        """
        written = concurrently(lambda host: self.put(host, 10), self.running())
        available = [host for host in written if written[host]]
        unavailable = [host for host in written if not written[host]]
        problems = [Problem(host, 'has exited' if host.has_exited() else 'rejects writes') for host in unavailable]
        keys = {host: set(host.list('kv/replay/?keys&consistent')) for host in available}
        for host in available:
            cluster = [other for other in available if written[other] in keys[host]]
            alive = {member['Addr'] for member in host.list('agent/members') if member['Status'] == 1}
            problems += [Problem(host, f'gossips with {other}, which is in another cluster')
                         for other in available if other not in cluster and other.config['bind_addr'] in alive]
            passing = {entry['Service']['ID'] for entry in host.list('health/service/web?passing')}
            passing -= {other.instance for other in unavailable}
            expected = {other.instance for other in cluster}
            if passing != expected:
                problems.append(Problem(None, f'{host} lists the instances {sorted(passing)} instead of {sorted(expected)}'))
        lost = set().union(*(host.keys for host in available)).difference(*keys.values())
        if lost and not unavailable:
            problems.append(Problem(None, f'{len(lost)} acknowledged writes are lost'))
        return problems


def describe(problems):
    return '; '.join(f'{problem.host} {problem.text}' if problem.host else problem.text for problem in problems)


def intended_reason(problem):
    """Returns the reason from DIFFERENCES that explains a problem of registry, or None."""
    summary = problem.host.call('GET', 'health/summary')[1] if problem.host else ''
    return next((reason for pattern, reason in DIFFERENCES.items() if re.search(pattern, summary)), None)


@contextlib.contextmanager
def open_lab(program, log_prefix):
    """Yields a lab, and afterward copies each agent's log to a path that starts with the prefix."""
    with tempfile.TemporaryDirectory(dir='/tmp') as directory, contextlib.closing(Lab(program, directory)) as lab:
        try:
            yield lab
        finally:
            for host in lab.hosts.values():
                shutil.copy(host.directory + '/agent.log', f'{log_prefix}-{host.label}.log')


def compare(registry, consul, path):
    """Returns whether the outcome is acceptable, and its description."""
    with open(path) as file:
        steps = [line.split() for line in file]
    logs = path + '.logs'
    os.makedirs(logs, exist_ok=True)
    with open_lab(registry, logs + '/registry') as lab:
        problems = lab.replay(steps)
        reasons = {intended_reason(problem) for problem in problems}
    if not problems:
        shutil.rmtree(logs)
        return True, 'registry survives'
    with open_lab(consul, logs + '/consul') as lab:
        consul_problems = lab.replay(steps)
    if consul_problems:
        return True, f'neither survives\n  registry: {describe(problems)}\n  Consul: {describe(consul_problems)}'
    if None not in reasons:
        return True, f'intended difference: {"; ".join(sorted(reasons))}\n  registry: {describe(problems)}'
    return False, f'only Consul survives; see {logs}\n  registry: {describe(problems)}'


def main():
    if len(sys.argv) != 4:
        sys.exit(__doc__)
    if os.getpid() != 1:
        # The kernel removes the network and stops all agents when the first process of the PID namespace exits.
        os.execvp('unshare', ['unshare', '--map-root-user', '--net', '--pid', '--mount-proc', '--kill-child', sys.executable, *sys.argv])
    sh('mount -t tmpfs none /run; touch /run/hosts; mount --bind /run/hosts /etc/hosts;'
       'for bridge in side0 side1; do ip link add $bridge up type bridge; done')
    registry, consul, path = map(os.path.abspath, sys.argv[1:])
    is_acceptable, description = compare(registry, consul, path)
    print(f'{os.path.basename(path)}: {description}')
    sys.exit(0 if is_acceptable else 1)


if __name__ == '__main__':
    main()
