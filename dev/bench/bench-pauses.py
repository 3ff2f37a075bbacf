#!/usr/bin/env python3
"""Measures the longest garbage collection pause of one server while its keys are written and then rewritten.

Environment:
  BENCH_KEYS    comma-separated numbers of keys, each with a value of 100 bytes (default: 100000,300000,900000)
  BENCH_PROGRAMS, REGISTRY, BASELINE    as in bench.py. Consul is skipped.
"""
import base64
import os
import re
import sys

sys.dont_write_bytecode = True
from bench_cluster import Cluster, find_programs

SIZES = [int(keys) for keys in os.environ.get('BENCH_KEYS', '100000,300000,900000').split(',')]
BATCH = 64


def measure(program, keys):
    """Returns the longest pause in milliseconds, and the peak RSS in MB."""
    with Cluster(program, servers=1) as cluster:
        server = cluster.servers[0]
        with server.connect() as client:
            for first in range(0, 2 * keys, BATCH):
                value = base64.b64encode(os.urandom(100)).decode()
                client.call('PUT', '/v1/txn', [{'KV': {'Verb': 'set', 'Key': f'bench/{number % keys:08}', 'Value': value}}
                                               for number in range(first, first + BATCH)])
        with open(server.log_file) as log:
            return max(map(float, re.findall(r'Pause .* ([\d.]+)ms', log.read()))), server.peak_rss_mb()


def main():
    os.environ['REGISTRY_JAVA_OPTS'] = '-Xlog:gc ' + os.environ.get('REGISTRY_JAVA_OPTS', '')
    programs = find_programs()
    programs.pop('Consul', None)
    print('| Keys | Program | Longest pause, ms | Peak RSS, MB |\n|---:|---|---:|---:|')
    for keys in SIZES:
        for name, program in programs.items():
            print('| {:,} | {} | {:,.0f} | {:,.0f} |'.format(keys, name, *measure(program, keys)), flush=True)


if __name__ == '__main__':
    main()
