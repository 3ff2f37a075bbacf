#!/usr/bin/env python3
"""Measures the throughput and CPU time per operation of warm agents, beside Consul.

All programs run at the same time and receive load in turns of 100 ms, so that a change in the host's speed affects
them equally. The table shows the median of the rounds. CPU time is the sum over all agents of a cluster. Requires wrk
and dnsperf.

Environment:
  BENCH_ROUNDS       the number of rounds per operation (default: 5)
  BENCH_WARM_UP      the seconds of load before each operation is measured (default: 10)
  BENCH_WAKEUPS      the number of blocking queries that are woken before a watch is measured (default: 30000)
  BENCH_SETUPS       a comma-separated selection of: server, server-secure, server-tls, cluster, cluster-secure,
                     cluster-tls (default: all)
  BENCH_OPERATIONS   a comma-separated selection of the table's operations, such as "KV GET 200 KB" (default: all)
  BENCH_PROGRAMS     a comma-separated selection of: registry, baseline, consul (default: all that are available)
  REGISTRY           the registry launcher (default: target/registry/bin/registry)
  BASELINE           the directory of another registry distribution to compare with
  CONSUL             the Consul binary (default: see dev/install/consul.sh)
"""
import contextlib
import itertools
import math
import os
import re
import shutil
import signal
import statistics
import subprocess
import sys
import time

sys.dont_write_bytecode = True
from bench_cluster import DNS_PORT, EXIT_WITH_PARENT, HTTP_PORT, TOKEN, Cluster, find_programs, select, use_x25519

ROUNDS = int(os.environ.get('BENCH_ROUNDS', 5))
WARM_UP_SECONDS = max(1, int(os.environ.get('BENCH_WARM_UP', 10)))
WARM_UP_WAKEUPS = int(os.environ.get('BENCH_WAKEUPS', 30_000))
# Each round opens new connections. Rounds with TLS are longer, so that the handshakes are a small part of them.
ROUND_SECONDS, TLS_ROUND_SECONDS = 1, 3
TURN_SECONDS = 0.1
CONNECTIONS = 16

# The arguments of Cluster. Requests go to the client agent if there is one.
SETUPS = {
    'server': dict(servers=1),
    'server-secure': dict(servers=1, secure=True),
    'server-tls': dict(servers=1, secure=True, tls=True),
    'cluster': dict(servers=3, clients=1),
    'cluster-secure': dict(servers=3, clients=1, secure=True),
    'cluster-tls': dict(servers=3, clients=1, secure=True, tls=True),
}

# Lua expressions for wrk's method, path, body and optional Accept-Encoding header. Each write changes the data, because
# n is never repeated.
HTTP_OPERATIONS = {
    'KV GET': '"GET", "/v1/kv/bench/read", nil',
    'KV PUT': '"PUT", "/v1/kv/bench/" .. n % 100, string.format("%090d%010d", 0, n)',
    'registration': '''"PUT", "/v1/catalog/register", string.format('{"Node":"external","Address":"192.0.2.1",'
        .. '"Service":{"ID":"job%d","Service":"job","Port":80,"Meta":{"n":"%d"}}}', n % 100, n)''',
    'health read': '"GET", "/v1/health/service/web?passing", nil',
    'KV GET 200 KB': '"GET", "/v1/kv/bench/large", nil',
    'KV GET 200 KB gzip': '"GET", "/v1/kv/bench/large", nil, "gzip"',
    'KV PUT 200 KB': '"PUT", "/v1/kv/bench/large" .. n % 10, n .. large',
}
WATCHER_COUNTS = {'write to watcher': 1, 'write to 200 watchers': 200}
# The large writes come last, because the snapshots and compactions that follow them would distort other measurements.
OPERATIONS = ['DNS read', *WATCHER_COUNTS, *HTTP_OPERATIONS]
WRK_SCRIPT = '''
n = %d
large = io.open("/dev/urandom", "rb"):read(200000)
request = function()
  n = n + 1
  local method, path, body, encoding = %s
  return wrk.format(method, path, {["Host"] = "localhost", ["X-Consul-Token"] = "%s", ["Accept-Encoding"] = encoding}, body)
end
'''
first_numbers = itertools.count(step=10_000_000)


def load_data(cluster):
    """Stores a small value, a large value and five instances of the service web."""
    with cluster.agents[-1].connect() as client:
        client.put('/v1/kv/bench/read', 'x' * 100)
        client.put('/v1/kv/bench/large', os.urandom(200_000))
        for i in range(5):
            client.put('/v1/catalog/register',
                       {'Node': f'web{i}', 'Address': f'192.0.2.{i + 10}', 'Service': {'Service': 'web', 'Port': 80}})


def start_load(cluster, operation):
    """Starts a load generator that runs until it receives SIGINT, or for at most one hour."""
    agent, path = cluster.agents[-1], f'{cluster.directory}/load'
    if operation == 'DNS read':
        content = 'web.service.consul A\n'
        command = ['dnsperf', '-s', agent.address, '-p', str(DNS_PORT), '-q', str(CONNECTIONS), '-l', '3600', '-d', path]
    else:
        content = WRK_SCRIPT % (next(first_numbers), HTTP_OPERATIONS[operation], TOKEN)
        scheme = 'https' if agent.ca_file else 'http'
        command = ['wrk', '-t1', f'-c{CONNECTIONS}', '-d1h', '-s', path, f'{scheme}://{agent.address}:{HTTP_PORT}']
    with open(path, 'w') as file:
        file.write(content)
    return subprocess.Popen([*EXIT_WITH_PARENT, *command], stdout=subprocess.PIPE, text=True)


def watch_latencies(cluster, count, pause_seconds):
    """Writes a key repeatedly, and yields the seconds from sending each write until all blocking queries have returned.

    The pause gives the queries time to start blocking, because a client cannot observe when they do.
    """
    path = '/v1/kv/bench/watched'
    with contextlib.ExitStack() as stack:
        writer, *watchers = [stack.enter_context(cluster.agents[-1].connect()) for _ in range(count + 1)]
        writer.put(path, 'first')
        for watcher in watchers:
            watcher.get(path)
        while True:
            for watcher in watchers:
                watcher.send('GET', f'{path}?index={watcher.index}')
            time.sleep(pause_seconds)
            start = time.monotonic()
            writer.send('PUT', path, str(start))
            for watcher in watchers:
                watcher.receive()
            latency = time.monotonic() - start
            writer.receive()
            yield latency


def measure_watch(cluster, count, seconds):
    """Returns the median latency and the CPU microseconds of a write that wakes the given number of watchers."""
    with contextlib.closing(watch_latencies(cluster, count, 0.005 + count * 0.0002)) as writes:
        next(writes)  # Opens the connections.
        before, end = cluster.cpu_seconds(), time.monotonic() + seconds
        latencies = []
        while time.monotonic() < end:
            latencies.append(next(writes))
        return {'latency, ms': statistics.median(latencies) * 1000,
                'CPU µs/operation': (cluster.cpu_seconds() - before) * 1e6 / len(latencies)}


def stop_load(generator):
    """Stops a suspended load generator, and returns its report."""
    generator.send_signal(signal.SIGCONT)
    while True:
        # wrk exits only if its main thread receives the signal, so repeat the signal until then.
        generator.send_signal(signal.SIGINT)
        with contextlib.suppress(subprocess.TimeoutExpired):
            return generator.communicate(timeout=1)[0]


def measure_load(clusters, operation, seconds):
    """Returns the operations per second and the CPU microseconds per operation of each cluster.

    Each cluster has its own load generator. The generators take short turns, and are suspended in between.
    """
    cpu_before = [cluster.cpu_seconds() for cluster in clusters]
    generators, loaded_seconds = [], [0] * len(clusters)
    for _ in range(round(seconds / TURN_SECONDS)):
        for i, cluster in enumerate(clusters):
            start = time.monotonic()
            if i == len(generators):
                generators.append(start_load(cluster, operation))
            generators[i].send_signal(signal.SIGCONT)
            time.sleep(TURN_SECONDS)
            generators[i].send_signal(signal.SIGSTOP)
            loaded_seconds[i] += time.monotonic() - start

    results = []
    for cluster, generator, before, loaded in zip(clusters, generators, cpu_before, loaded_seconds):
        output = stop_load(generator)
        match = re.search(r'(\d+) requests in|NOERROR (\d+)', output)
        if not match or 'Non-2xx' in output or 'SERVFAIL' in output:
            sys.exit(f'{operation}: some requests failed:\n{output}')
        count = int(match[1] or match[2])
        results.append({'operations/s': count / loaded, 'CPU µs/operation': (cluster.cpu_seconds() - before) * 1e6 / count})
    return results


def measure(clusters, operation, seconds):
    if count := WATCHER_COUNTS.get(operation):
        return [measure_watch(cluster, count, seconds) for cluster in clusters]
    return measure_load(clusters, operation, seconds)


def warm_up(clusters, operation, round_seconds):
    # A watch is warmed up by count, because WARM_UP_SECONDS allow too few sequential writes for the JIT compiler.
    if count := WATCHER_COUNTS.get(operation):
        for cluster in clusters:
            with contextlib.closing(watch_latencies(cluster, count, 0)) as writes:
                for _ in range(WARM_UP_WAKEUPS // count):
                    next(writes)
    # Use whole rounds, because the JVM recompiles code when it first sees connections close and open under load.
    for _ in range(math.ceil(WARM_UP_SECONDS / round_seconds)):
        measure(clusters, operation, round_seconds)


def compare(setup, operations, programs):
    """Benchmarks the programs with one entry of SETUPS, and prints the results as table rows."""
    with contextlib.ExitStack() as stack:
        clusters = [stack.enter_context(Cluster(program, **SETUPS[setup])) for program in programs]
        for cluster in clusters:
            load_data(cluster)
        seconds = TLS_ROUND_SECONDS if SETUPS[setup].get('tls') else ROUND_SECONDS
        for operation in operations:
            warm_up(clusters, operation, seconds)
            rounds = [measure(clusters, operation, seconds) for _ in range(ROUNDS)]
            for unit in rounds[0][0]:
                medians = [statistics.median(results[i][unit] for results in rounds) for i in range(len(clusters))]
                cells = [f'{median:,.0f}' if median >= 100 else f'{median:.3g}' for median in medians]
                ratios = [f'{medians[0] / median:.2f}' for median in medians[1:]]
                print('| ' + ' | '.join([setup, operation, unit, *cells, *ratios]) + ' |', flush=True)


def main():
    use_x25519()
    missing = [tool for tool in ('wrk', 'dnsperf') if not shutil.which(tool)]
    if missing:
        sys.exit('The benchmark needs programs that are not installed. Install them with: sudo apt-get install '
                 + ' '.join(missing))
    setups, operations, programs = select('BENCH_SETUPS', SETUPS), select('BENCH_OPERATIONS', OPERATIONS), find_programs()
    first, *others = programs
    columns = [*programs, *(f'{first} / {name}' for name in others)]
    print('| Setup | Operation | Unit | ' + ' | '.join(columns) + ' |')
    print('|---|---|---|' + '---:|' * len(columns))
    for setup in setups:
        compare(setup, operations, programs.values())


if __name__ == '__main__':
    main()
