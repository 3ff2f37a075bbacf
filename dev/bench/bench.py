#!/usr/bin/env python3
"""Benchmarks target/registry and Consul in alternating rounds, using newly started processes, and prints the medians.

Environment:
  BENCH_ROUNDS       the number of rounds (default: 5)
  BENCH_PARTS        a comma-separated selection of: startup, registration, https, failover (default: all)
  BENCH_PROGRAMS     a comma-separated selection of: registry, baseline, consul (default: all that are available)
  REGISTRY           the registry launcher (default: target/registry/bin/registry)
  BASELINE           the directory of another registry distribution to compare with
  CONSUL             the Consul binary (default: see dev/install/consul.sh)
"""
import os
import random
import resource
import statistics
import subprocess
import sys
import time

sys.dont_write_bytecode = True
from bench_cluster import ACL, HTTP_PORT, AgentGroup, Cluster, find_programs, select, use_x25519, wait_for

ROUNDS = int(os.environ.get('BENCH_ROUNDS', 5))
IDLE_SECONDS = 10


def memory(process):
    """Returns the resident memory and its private (anonymous) part, in MB."""
    with open('/proc/%d/statm' % process.pid) as file:
        resident, shared = (int(pages) * os.sysconf('SC_PAGE_SIZE') / 1e6 for pages in file.read().split()[1:3])
    return resident, resident - shared


def exited_children_cpu():
    usage = resource.getrusage(resource.RUSAGE_CHILDREN)
    return usage.ru_utime + usage.ru_stime


def measure_first_response(program):
    """Yields the time from starting a server until it responds to an HTTP request, and its CPU time until then."""
    before = exited_children_cpu()
    with AgentGroup(program) as group:
        begin = time.monotonic()
        server = group.start('server', 1, server=True, bootstrap_expect=1)
        wait_for('the first response', lambda: server.get('/v1/status/leader') is not None, 0.005)
        yield 'first response of a server, s', time.monotonic() - begin
    yield '… its CPU, s', exited_children_cpu() - before


def measure_startup(program):
    """Starts a server and a client agent with ACLs, sends requests to the client agent, and yields the rows of the table."""
    yield from measure_first_response(program)
    settings = dict(acl=ACL, encrypt_verify_incoming=False, performance={'raft_multiplier': 1},
                    disable_coordinates=True, log_level='warn')
    with AgentGroup(program) as group:
        begin = time.monotonic()
        server = group.start('server', 1, server=True, bootstrap_expect=1, **settings)
        client = group.start('client', 2, retry_join=[server.address], retry_interval='1s', **settings)
        group.wait_until_passing(client)
        # The start includes the setup of ACLs for four applications.
        for name in 'web', 'db', 'cache', 'queue':
            rules = f'service_prefix "{name}" {{ policy = "write" }} node_prefix "" {{ policy = "read" }}'
            client.put('/v1/acl/policy', {'Name': name, 'Rules': rules})
            client.put('/v1/acl/token', {'Policies': [{'Name': name}]})
        yield 'server and client agent, start, s', time.monotonic() - begin
        yield '… CPU of both, s', group.cpu_seconds()
        begin, before = time.monotonic(), group.cpu_seconds()
        # Each write opens a new connection.
        for number in range(1000):
            client.put('/v1/kv/bench/%d' % (number % 100), '%0100d' % number)
            if number == 199:
                yield 'first 200 writes through the client agent, s', time.monotonic() - begin
        yield 'first 1,000 writes, s', time.monotonic() - begin
        yield '… CPU of both for each, ms', group.cpu_seconds() - before
        begin, before = time.monotonic(), exited_children_cpu()
        subprocess.run([program, 'members', f'-http-addr={client.address}:{HTTP_PORT}'], stdout=subprocess.DEVNULL, check=True)
        yield 'command members, s', time.monotonic() - begin
        yield '… CPU of the command, s', exited_children_cpu() - before
        time.sleep(IDLE_SECONDS)
        before = group.cpu_seconds()
        time.sleep(IDLE_SECONDS)
        yield 'both idle, CPU, ms/s', (group.cpu_seconds() - before) * 1000 / IDLE_SECONDS
        for name, agent in ('server', server), ('client agent', client):
            resident, private = memory(agent.process)
            yield 'memory (RSS) of the %s, MB' % name, resident
            yield 'private memory of the %s, MB' % name, private


def measure_registration(program):
    """Yields the latency of the first service registrations on a client agent that has just joined a new server."""
    with Cluster(program, servers=1, clients=1) as cluster, cluster.clients[0].connect() as client:
        # The pauses keep the background work of the startup and of the previous registration out of the figures.
        time.sleep(5)
        latencies = []
        for number in range(5):
            begin = time.monotonic()
            client.put('/v1/agent/service/register', {'ID': f'web{number}', 'Name': 'web', 'Check': {'TTL': '1h'}})
            latencies.append((time.monotonic() - begin) * 1000)
            time.sleep(0.3)
        yield 'first registration on a client agent, ms', latencies[0]
        yield '… median of the next four, ms', statistics.median(latencies[1:])


def measure_https(program):
    """Yields a server's CPU time for a KV read on a new HTTPS connection, without session resumption."""
    with Cluster(program, servers=1, secure=True, tls=True) as cluster:
        def cpu_millis_per_read(count):
            before = cluster.cpu_seconds()
            for _ in range(count):
                cluster.servers[0].get('/v1/kv/ready')
            return (cluster.cpu_seconds() - before) * 1000 / count

        # The pause keeps the background work of the startup out of the figures.
        time.sleep(5)
        yield 'CPU of a read on a new HTTPS connection, first 200, ms', cpu_millis_per_read(200)
        cpu_millis_per_read(2800)
        yield '… connections 3,001 to 4,000, ms', cpu_millis_per_read(1000)


def measure_failover(program):
    """Kills the leader of three servers, and yields the time until a write through another server succeeds."""
    with Cluster(program, servers=3) as cluster:
        leader, follower = cluster.leader_and_follower()
        with follower.connect() as client:
            for number in range(100):
                client.put('/v1/kv/bench', str(number))
            # Kill the leader at a random phase of the heartbeat and election timers.
            time.sleep(random.uniform(1, 3))
            old_leader = client.get('/v1/status/leader')
            begin = time.monotonic()
            leader.kill()
            # A write that is sent before the election would also measure the agent's retry backoff.
            wait_for('a new leader', lambda: client.get('/v1/status/leader') not in ('', old_leader), 0.01)
            wait_for('a write', lambda: client.put('/v1/kv/bench', 'after'), 0.01)
            yield 'failover, s', time.monotonic() - begin


def main():
    use_x25519()
    parts = {'startup': measure_startup, 'registration': measure_registration, 'https': measure_https,
             'failover': measure_failover}
    programs, rows = find_programs(), {}
    for part in select('BENCH_PARTS', parts):
        for _ in range(ROUNDS):
            for name, program in programs.items():
                for row, figure in parts[part](program):
                    rows.setdefault(row, {}).setdefault(name, []).append(figure)
    print('| | %s |\n|---|%s' % (' | '.join(programs), '---:|' * len(programs)))
    for row, figures in rows.items():
        print('| %s | %s |' % (row, ' | '.join('%.3g' % statistics.median(each) for each in figures.values())))


if __name__ == '__main__':
    main()
