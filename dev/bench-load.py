#!/usr/bin/env python3
"""Measures the throughput and CPU time per operation of warm agents, beside Consul.

All programs run at the same time and receive load in turns of 100 ms, so that a change in the host's speed affects
them equally. The table shows the median of the rounds. CPU time is the sum over all agents of a cluster. Requires wrk
and dnsperf.

Environment:
  BENCH_ROUNDS   the number of one-second rounds per operation (default: 5)
  BENCH_SETUPS   a comma-separated selection of: server, server-secure, cluster, cluster-secure (default: all)
  BASELINE       the directory of another registry distribution to compare with
  CONSUL         the Consul binary (default: see dev/consul.sh)
"""
import base64
import contextlib
import http.client
import json
import os
import re
import shutil
import signal
import statistics
import subprocess
import sys
import tempfile
import time

HOME = os.path.dirname(os.path.dirname(os.path.abspath(__file__)))
ROUNDS = int(os.environ.get('BENCH_ROUNDS', 5))
WARM_UP_SECONDS = 4
TURN_SECONDS = 0.1
START_TIMEOUT_SECONDS = 120
CONNECTIONS = 16
HTTP_PORT, DNS_PORT = 28500, 28600
TOKEN = '6b1f4c1e-7a0d-4f5e-9c55-0d8f3a2b7e11'

# The number of servers, whether requests go through a client agent, and whether ACLs and encryption are enabled.
SETUPS = {
    'server': (1, False, False),
    'server-secure': (1, False, True),
    'cluster': (3, True, False),
    'cluster-secure': (3, True, True),
}

# Lua expressions for wrk's method, path and body. Each write changes the data, because n is never repeated.
HTTP_OPERATIONS = {
    'KV GET': '"GET", "/v1/kv/bench/read", nil',
    'KV PUT': '"PUT", "/v1/kv/bench/" .. n % 100, string.format("%090d%010d", 0, n)',
    'registration': '''"PUT", "/v1/catalog/register", string.format('{"Node":"external","Address":"192.0.2.1",'
        .. '"Service":{"ID":"job%d","Service":"job","Port":80,"Meta":{"n":"%d"}}}', n % 100, n)''',
    'health read': '"GET", "/v1/health/service/web?passing", nil',
}
WRK_SCRIPT = '''
n = %d
request = function()
  n = n + 1
  local method, path, body = %s
  return wrk.format(method, path, {["Host"] = "localhost", ["X-Consul-Token"] = "%s"}, body)
end
'''


class Cluster:
    """A cluster of Consul or registry agents that runs on its own loopback network."""

    def __init__(self, program, network, directory, setup):
        servers, has_client, self.is_secure = setup
        self.directory = directory
        self.processes = []
        self.first_number = 0
        addresses = [f'{network}.{i + 1}' for i in range(servers + has_client)]
        self.address = addresses[-1]
        for i, address in enumerate(addresses):
            role = {'server': True, 'bootstrap_expect': servers} if i < servers else {}
            self.start_agent(program, f'n{i}', address, {'retry_join': addresses[:servers], **role})

    def start_agent(self, program, name, address, settings):
        config = {
            'node_name': name,
            'data_dir': f'{self.directory}/{name}',
            'bind_addr': address,
            'client_addr': address,
            'ports': {'http': HTTP_PORT, 'dns': DNS_PORT, 'server': 28300, 'serf_lan': 28301, 'serf_wan': 28302},
            'retry_interval': '1s',
            'disable_update_check': True,
            'log_level': 'warn',
            **settings,
        }
        if self.is_secure:
            config['encrypt'] = base64.b64encode(bytes(range(32))).decode()
            tokens = {'master': TOKEN, 'agent': TOKEN, 'default': TOKEN}
            config['acl'] = {'enabled': True, 'default_policy': 'deny', 'tokens': tokens}
        path = f'{self.directory}/{name}.json'
        with open(path, 'w') as file:
            json.dump(config, file)
        with open(f'{self.directory}/log', 'a') as log:
            command = ['setpriv', '--pdeathsig', 'KILL', program, 'agent', '-config-file', path]
            self.processes.append(subprocess.Popen(command, stdout=log, stderr=log))

    def close(self):
        for process in self.processes:
            process.kill()
            process.wait()

    def connect(self):
        return contextlib.closing(http.client.HTTPConnection(self.address, HTTP_PORT, timeout=30))

    def load_data(self):
        """Waits until the cluster accepts writes, then stores a key and five instances of the service web."""
        deadline = time.monotonic() + START_TIMEOUT_SECONDS
        while True:
            try:
                with self.connect() as connection:
                    call(connection, 'PUT', '/v1/kv/bench/read', 'x' * 100)
                    for i in range(5):
                        instance = {'Node': f'web{i}', 'Address': f'192.0.2.{i + 10}',
                                    'Service': {'Service': 'web', 'Port': 80}}
                        call(connection, 'PUT', '/v1/catalog/register', json.dumps(instance))
                return
            except OSError as error:
                if time.monotonic() > deadline:
                    with open(f'{self.directory}/log') as log:
                        sys.exit(f'timed out waiting for the cluster: {error}\n{log.read()[-3000:]}')
                time.sleep(0.2)

    def cpu_seconds(self):
        ticks = 0
        for process in self.processes:
            with open(f'/proc/{process.pid}/stat') as file:
                ticks += sum(map(int, file.read().rpartition(')')[2].split()[11:13]))
        return ticks / os.sysconf('SC_CLK_TCK')

    def start_load(self, operation):
        """Starts a load generator that runs until it receives SIGINT, or for at most one hour."""
        path = f'{self.directory}/load'
        self.first_number += 10_000_000
        if operation == 'DNS read':
            content = 'web.service.consul A\n'
            command = ['dnsperf', '-s', self.address, '-p', str(DNS_PORT), '-q', str(CONNECTIONS), '-l', '3600', '-d', path]
        else:
            content = WRK_SCRIPT % (self.first_number, HTTP_OPERATIONS[operation], TOKEN)
            command = ['wrk', '-t1', f'-c{CONNECTIONS}', '-d1h', '-s', path, f'http://{self.address}:{HTTP_PORT}']
        with open(path, 'w') as file:
            file.write(content)
        return subprocess.Popen(['setpriv', '--pdeathsig', 'KILL', *command], stdout=subprocess.PIPE, text=True)

    def measure_watch(self, seconds):
        """Returns the median time from sending a write until a blocking query for the key returns."""
        latencies = []
        end = time.monotonic() + seconds
        with self.connect() as writer, self.connect() as watcher:
            call(writer, 'PUT', '/v1/kv/bench/watched', 'first')
            index = call(watcher, 'GET', '/v1/kv/bench/watched').headers['X-Consul-Index']
            while time.monotonic() < end:
                send(watcher, 'GET', f'/v1/kv/bench/watched?index={index}')
                # Give the query time to start blocking, because the client cannot observe when it does.
                time.sleep(0.005)
                start = time.monotonic()
                send(writer, 'PUT', '/v1/kv/bench/watched', str(start))
                index = receive(watcher).headers['X-Consul-Index']
                latencies.append(time.monotonic() - start)
                receive(writer)
        return {'latency, ms': statistics.median(latencies) * 1000}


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
                generators.append(cluster.start_load(operation))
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
    if operation == 'write to watcher':
        return [cluster.measure_watch(seconds) for cluster in clusters]
    return measure_load(clusters, operation, seconds)


def send(connection, method, path, body=None):
    connection.request(method, path, body, {'Host': 'localhost', 'X-Consul-Token': TOKEN})


def receive(connection):
    response = connection.getresponse()
    body = response.read()
    if response.status != 200:
        raise OSError(f'status {response.status}: {body.decode()}')
    return response


def call(connection, method, path, body=None):
    send(connection, method, path, body)
    return receive(connection)


def compare(setup, programs):
    """Benchmarks the programs with one entry of SETUPS, and prints the results as table rows."""
    with contextlib.ExitStack() as stack:
        clusters = []
        for i, program in enumerate(programs):
            directory = stack.enter_context(tempfile.TemporaryDirectory(prefix='bench'))
            cluster = Cluster(program, f'127.63.{i}', directory, SETUPS[setup])
            clusters.append(stack.enter_context(contextlib.closing(cluster)))
            cluster.load_data()
        for operation in [*HTTP_OPERATIONS, 'DNS read', 'write to watcher']:
            measure(clusters, operation, WARM_UP_SECONDS)
            rounds = [measure(clusters, operation, 1) for _ in range(ROUNDS)]
            for unit in rounds[0][0]:
                medians = [statistics.median(results[i][unit] for results in rounds) for i in range(len(clusters))]
                cells = [f'{median:,.0f}' if median >= 100 else f'{median:.3g}' for median in medians]
                ratios = [f'{medians[0] / median:.2f}' for median in medians[1:]]
                print('| ' + ' | '.join([setup, operation, unit, *cells, *ratios]) + ' |', flush=True)


def main():
    missing = [tool for tool in ('wrk', 'dnsperf') if not shutil.which(tool)]
    if missing:
        sys.exit('The benchmark needs programs that are not installed. Install them with: sudo apt-get install '
                 + ' '.join(missing))
    setups = os.environ.get('BENCH_SETUPS', ','.join(SETUPS)).split(',')
    for setup in setups:
        if setup not in SETUPS:
            sys.exit(f'BENCH_SETUPS: unknown setup "{setup}", expected one of: {", ".join(SETUPS)}')

    programs = {'registry': f'{HOME}/target/registry/bin/registry'}
    if os.environ.get('BASELINE'):
        programs['baseline'] = os.environ['BASELINE'] + '/bin/registry'
    consul = subprocess.run([f'{HOME}/dev/consul.sh'], stdout=subprocess.PIPE, text=True).stdout.strip()
    if consul:
        programs['Consul'] = consul

    columns = [*programs, *(f'registry / {name}' for name in list(programs)[1:])]
    print('| Setup | Operation | Unit | ' + ' | '.join(columns) + ' |')
    print('|---|---|---|' + '---:|' * len(columns))
    for setup in setups:
        compare(setup, programs.values())


if __name__ == '__main__':
    main()
