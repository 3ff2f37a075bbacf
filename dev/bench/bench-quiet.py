#!/usr/bin/env python3
"""Measures what a quiet site costs with registry and Consul. docs/reference/benchmarks.md describes the method.

Environment:
  BENCH_MINUTES    the duration (default: 10). CPU time and latency are those of the last fifth.
  BENCH_PROGRAMS, REGISTRY, BASELINE, CONSUL    as in bench-site.py
"""
import collections
import concurrent.futures
import contextlib
import http.server
import os
import statistics
import sys
import threading
import time

sys.dont_write_bytecode = True
from bench_cluster import BenchmarkError, Cluster, RequestError, find_programs, use_x25519, wait_for

SECONDS = round(60 * float(os.environ.get('BENCH_MINUTES', 10)))
SERVICES, WATCHES = 20, 40


class HealthPage(http.server.BaseHTTPRequestHandler):
    def do_GET(self):
        self.send_response(200)
        self.end_headers()

    def log_message(self, *_):
        pass


def watch(agent, service):
    """Repeats a blocking query until the agent stops."""
    with agent.connect() as client, contextlib.suppress(RequestError):
        while True:
            client.get(f'/v1/health/service/{service}?wait=60s&index={client.index or 0}')


def measure(cluster, check_port):
    """Runs the site for SECONDS, and returns its figures by label."""
    agent = cluster.clients[0]
    client = agent.connect()
    services = [f'app{i}' for i in range(SERVICES)]

    def deploy(service, version):
        check = {'HTTP': f'http://127.0.0.1:{check_port}/', 'Interval': '10s', 'Status': 'passing'}
        client.put('/v1/agent/service/register', {'Name': service, 'Port': check_port, 'Tags': [f'v{version}'], 'Check': check})

    for service in services:
        deploy(service, 0)
    wait_for('all services to be in the catalog', lambda: set(services) <= set(client.get('/v1/catalog/services')))
    for i in range(WATCHES):
        threading.Thread(target=watch, args=(agent, services[i % SERVICES]), daemon=True).start()

    requests = {
        'DNS query': client.resolve,
        'read': lambda service: client.get(f'/v1/health/service/{service}?passing'),
        'write': lambda _: client.put('/v1/kv/status', os.urandom(300)),
    }
    start, measured_seconds, latencies = time.monotonic(), SECONDS // 5, collections.defaultdict(list)
    for second in range(SECONDS):
        if second == SECONDS - measured_seconds:
            latencies.clear()
            cpu_before = cluster.cpu_seconds()
        for kind in ['DNS query'] * 5 + ['read', 'read', 'write']:
            sent = time.monotonic()
            requests[kind](services[second % SERVICES])
            latencies[kind].append(time.monotonic() - sent)
        if second % 15 == 0:
            for each in cluster.agents:
                each.get('/v1/agent/metrics')
        if second % 30 == 0:
            deploy(services[second // 30 % SERVICES], second + 1)
        time.sleep(max(0, start + second + 1 - time.monotonic()))

    memory = [each.memory_mb('VmRSS') for each in cluster.agents]
    private = [each.memory_mb('RssAnon') for each in cluster.agents]
    return {
        'Resident memory of an agent, MB': f'{min(memory):.0f} to {max(memory):.0f}',
        '… its private part, MB': f'{min(private):.0f} to {max(private):.0f}',
        'CPU time of all four agents, ms/s': f'{1000 * (cluster.cpu_seconds() - cpu_before) / measured_seconds:.0f}',
        **{f'Median {kind}, ms': f'{1000 * statistics.median(times):.1f}' for kind, times in latencies.items()},
    }


def main():
    use_x25519()
    programs = find_programs()
    target = http.server.ThreadingHTTPServer(('127.0.0.1', 0), HealthPage)
    threading.Thread(target=target.serve_forever, daemon=True).start()
    with contextlib.ExitStack() as stack:
        clusters = [stack.enter_context(Cluster(program, 3, 1, secure=True, tls=True)) for program in programs.values()]
        with concurrent.futures.ThreadPoolExecutor() as pool:
            results = list(pool.map(lambda cluster: measure(cluster, target.server_port), clusters))
    print('| Quiet site |', ' | '.join(programs), '|')
    print('|---|' + '---:|' * len(programs))
    for label in results[0]:
        print(f'| {label} |', ' | '.join(result[label] for result in results), '|')


if __name__ == '__main__':
    try:
        main()
    except BenchmarkError as error:
        sys.exit(f'bench-quiet: {error}')
