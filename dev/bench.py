#!/usr/bin/env python3
"""Benchmarks target/registry and Consul in alternating rounds, using newly started processes, and prints the medians.

Environment:
  BENCH_ROUNDS   the number of rounds (default: 5)
  BASELINE       the directory of another registry distribution to compare with
  CONSUL         the Consul binary (default: see dev/consul.sh)
"""
import os
import shutil
import statistics
import subprocess
import sys
import tempfile
import time
import urllib.request

HOME = os.path.dirname(os.path.dirname(os.path.abspath(__file__)))
sys.path.insert(0, HOME + '/it-tests/src/test/resources/conformance')
import random_calls

ROUNDS = int(os.environ.get('BENCH_ROUNDS', 5))
IDLE_SECONDS = 10


def cpu(side):
    """Returns the CPU seconds that the processes of one program have used."""
    ticks = 0
    for process in side.processes:
        with open('/proc/%d/stat' % process.pid) as file:
            ticks += sum(map(int, file.read().rpartition(')')[2].split()[11:13]))
    return ticks / os.sysconf('SC_CLK_TCK')


def resident(process):
    with open('/proc/%d/statm' % process.pid) as file:
        return int(file.read().split()[1]) * os.sysconf('SC_PAGE_SIZE') / 1e6


def first_response(program, network, directory):
    """Returns the seconds from starting a server until it responds to an HTTP request."""
    address = network + '.1'
    command = [program, 'agent', '-server', '-bootstrap-expect=1', '-data-dir', directory + '/first', '-bind', address,
               '-client', address, '-http-port', str(random_calls.HTTP)]
    begin = time.monotonic()
    server = subprocess.Popen(command, stdout=subprocess.DEVNULL)
    try:
        while server.poll() is None:
            try:
                urllib.request.urlopen('http://%s:%d/v1/status/leader' % (address, random_calls.HTTP)).close()
                return time.monotonic() - begin
            except OSError:
                time.sleep(0.005)
        sys.exit('%s exited with status %d' % (program, server.returncode))
    finally:
        server.kill()
        server.wait()


def measure(program, network, directory):
    """Starts a server and a client agent, sends requests to the client agent, and yields the rows of the table."""
    yield 'first response of a server, s', first_response(program, network, directory)
    begin = time.monotonic()
    side = random_calls.Side(program, network, directory, True)
    try:
        yield 'server and client agent, start, s', time.monotonic() - begin
        yield '… CPU of both, s', cpu(side)
        begin, before = time.monotonic(), cpu(side)
        for number in range(1000):
            side.call('PUT', '/v1/kv/bench/%d' % (number % 100), '%0100d' % number)
            if number == 199:
                yield 'first 200 writes through the client agent, s', time.monotonic() - begin
        yield 'first 1,000 writes, s', time.monotonic() - begin
        yield '… CPU of both for each, ms', cpu(side) - before
        begin = time.monotonic()
        subprocess.run([program, 'members', '-http-addr=%s:%d' % (side.address, random_calls.HTTP)], stdout=subprocess.DEVNULL, check=True)
        yield 'command members, s', time.monotonic() - begin
        time.sleep(IDLE_SECONDS)
        before = cpu(side)
        time.sleep(IDLE_SECONDS)
        yield 'both idle, CPU, ms/s', (cpu(side) - before) * 1000 / IDLE_SECONDS
        for name, process in zip(('server', 'client agent'), side.processes):
            yield 'memory (RSS) of the %s, MB' % name, resident(process)
    finally:
        side.close()


def main():
    programs = {'registry': HOME + '/target/registry/bin/registry'}
    if os.environ.get('BASELINE'):
        programs['baseline'] = os.environ['BASELINE'] + '/bin/registry'
    consul = subprocess.run([HOME + '/dev/consul.sh'], stdout=subprocess.PIPE, text=True).stdout.strip()
    if consul:
        programs['Consul'] = consul
    guard, networks = random_calls.networks()
    rows = {}
    for _ in range(ROUNDS):
        for name, program in programs.items():
            directory = tempfile.mkdtemp(prefix='bench')
            for row, figure in measure(program, networks[0], directory):
                rows.setdefault(row, {}).setdefault(name, []).append(figure)
            shutil.rmtree(directory)
    guard.close()
    print('| | %s |\n|---|%s' % (' | '.join(programs), '---:|' * len(programs)))
    for row, figures in rows.items():
        print('| %s | %s |' % (row, ' | '.join('%.3g' % statistics.median(each) for each in figures.values())))


if __name__ == '__main__':
    main()
