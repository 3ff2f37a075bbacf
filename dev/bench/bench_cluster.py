"""Starts and measures Consul or registry agents for the benchmarks and for it-tests/conformance/random_calls.py."""
import base64
import contextlib
import functools
import http.client
import json
import os
import re
import shutil
import socket
import ssl
import struct
import subprocess
import sys
import tempfile
import time

HOME = os.path.abspath(os.path.dirname(__file__) + '/../..')
HTTP_PORT, DNS_PORT = 28500, 28600
PORTS = {'http': HTTP_PORT, 'dns': DNS_PORT, 'server': 28300, 'serf_lan': 28301, 'serf_wan': 28302}
TOKEN = '6b1f4c1e-7a0d-4f5e-9c55-0d8f3a2b7e11'
ACL = {'enabled': True, 'default_policy': 'deny', 'tokens': {'master': TOKEN, 'agent': TOKEN, 'default': TOKEN}}
TIMEOUT_SECONDS = 300
# A command prefix that kills the process when the thread that started it exits.
EXIT_WITH_PARENT = ['setpriv', '--pdeathsig', 'KILL']


class BenchmarkError(Exception):
    """A failed request, a wrong result or a timeout."""


class RequestError(BenchmarkError):
    """A request that received an error status or no response."""


def use_x25519():
    """Makes this script and its child processes, such as wrk, use X25519 for the TLS key exchange.

    The host's OpenSSL configuration may prefer a far more expensive group. OpenSSL reads its configuration only once,
    and Debian 12's Python rejects set_ecdh_curve('X25519'), so this function starts the script again.
    """
    config = f'{HOME}/dev/bench/openssl.cnf'
    if os.environ.get('OPENSSL_CONF') != config:
        os.execve(sys.executable, [sys.executable, *sys.orig_argv[1:]], dict(os.environ, OPENSSL_CONF=config))


def select(variable, choices):
    """Returns the choices that a comma-separated environment variable lists, or all choices if it is not set."""
    names = os.environ[variable].split(',') if os.environ.get(variable) else list(choices)
    for name in names:
        if name not in choices:
            sys.exit(f'{variable}: unknown value "{name}", expected one of: {", ".join(choices)}')
    return names


def find_programs():
    """Returns the executables to compare, by name. Skips an unavailable program unless BENCH_PROGRAMS lists it."""
    finders = {
        'registry': lambda: os.environ.get('REGISTRY', f'{HOME}/target/registry/bin/registry'),
        'baseline': lambda: os.environ.get('BASELINE') and os.environ['BASELINE'] + '/bin/registry',
        'consul': lambda: subprocess.run([f'{HOME}/dev/install/consul.sh'], stdout=subprocess.PIPE, text=True).stdout.strip(),
    }
    programs = {}
    for name in select('BENCH_PROGRAMS', finders):
        if program := finders[name]():
            programs['Consul' if name == 'consul' else name] = program
        elif os.environ.get('BENCH_PROGRAMS'):
            sys.exit(f'BENCH_PROGRAMS: {name} is not available. Set {name.upper()} to its path.')
    return programs


def wait_for(description, condition, interval=0.2):
    """Polls until the condition returns a true value, and returns that value. Retries after a RequestError."""
    deadline, cause = time.monotonic() + TIMEOUT_SECONDS, ''
    while time.monotonic() < deadline:
        try:
            if result := condition():
                return result
        except RequestError as error:
            cause = f'; last error: {error}'
        time.sleep(interval)
    raise BenchmarkError(f'timed out waiting for {description}{cause}')


def cpu_seconds(process):
    with open(f'/proc/{process.pid}/stat') as file:
        return sum(map(int, file.read().rpartition(')')[2].split()[11:13])) / os.sysconf('SC_CLK_TCK')


@functools.cache
def tls_context(ca_file):
    return ssl.create_default_context(cafile=ca_file)


class Client:
    """One persistent connection, which uses HTTPS if ca_file is set. Not thread-safe.

    A failed request raises RequestError. Its message is also appended to the list failures, if there is one.
    """

    def __init__(self, address, ca_file=None, token=TOKEN, failures=None):
        if ca_file:
            self.connection = http.client.HTTPSConnection(address, HTTP_PORT, context=tls_context(ca_file))
        else:
            self.connection = http.client.HTTPConnection(address, HTTP_PORT)
        self.connection.timeout = TIMEOUT_SECONDS
        self.headers = {'Host': 'localhost', 'Authorization': f'Bearer {token}'}
        self.failures = failures
        self.request = self.index = None

    def __enter__(self):
        return self

    def __exit__(self, *_):
        self.connection.close()

    def fail(self, reason):
        self.connection.close()
        message = f'{reason} ({self.request})'
        if self.failures is not None:
            self.failures.append(message)
        raise RequestError(message)

    def send(self, method, path, body=None, headers=None):
        """Sends a request. A body that is a dictionary or a list is encoded as JSON."""
        self.request = f'{method} {path}'
        if isinstance(body, (dict, list)):
            body = json.dumps(body)
        try:
            self.connection.request(method, path, body, self.headers | (headers or {}))
        except OSError as error:
            self.fail(repr(error))

    def receive(self, read=http.client.HTTPResponse.read):
        """Returns the body of the response, and stores its X-Consul-Index header in index."""
        try:
            response = self.connection.getresponse()
            body = read(response)
        except (OSError, http.client.HTTPException) as error:
            self.fail(repr(error))
        if response.status not in (200, 204):
            self.fail(f'status {response.status}: {body[:200].decode(errors="replace").strip()}')
        self.index = response.headers['X-Consul-Index']
        return body

    def call(self, method, path, body=None):
        self.send(method, path, body)
        return self.receive()

    def get(self, path):
        return json.loads(self.call('GET', path))

    def put(self, path, body=None):
        return json.loads(self.call('PUT', path, body) or 'null')

    def resolve(self, service):
        """Sends a DNS query for a service to the same agent, and fails unless it has an answer."""
        self.request = f'DNS {service}.service.consul'
        name = bytes([len(service)]) + service.encode() + b'\x07service\x06consul\0'
        with socket.socket(type=socket.SOCK_DGRAM) as udp:
            udp.settimeout(30)
            try:
                udp.connect((self.connection.host, DNS_PORT))
                udp.send(struct.pack('!6H', 1, 0, 1, 0, 0, 0) + name + b'\0\1\0\1')
                _, flags, _, answers = struct.unpack_from('!4H', udp.recv(4096))
            except OSError as error:
                self.fail(repr(error))
        if not answers:
            self.fail(f'no DNS answer, rcode {flags & 15}')


class Agent:
    """An agent process, which inherits the environment. Its CPU time and peak RSS include the runs before a restart."""

    def __init__(self, program, config):
        self.program = program
        self.name, self.address, self.data_dir = config['node_name'], config['bind_addr'], config['data_dir']
        self.ca_file, self.log_file = config.get('ca_file'), f'{self.data_dir}.log'
        self.earlier_cpu_seconds = self.earlier_peak_rss_mb = 0
        with open(f'{self.data_dir}.json', 'w') as file:
            json.dump(config, file)
        self.start()

    def start(self):
        with open(self.log_file, 'a') as log:
            command = [*EXIT_WITH_PARENT, self.program, 'agent', '-config-file', f'{self.data_dir}.json']
            self.process = subprocess.Popen(command, stdout=log, stderr=log)

    def stop(self):
        self.earlier_cpu_seconds, self.earlier_peak_rss_mb = self.cpu_seconds(), self.peak_rss_mb()
        self.process.terminate()
        wait_for(f'{self.name} to stop', lambda: not self.is_running())

    def kill(self):
        self.process.kill()
        self.process.wait()

    def is_running(self):
        return self.process.poll() is None

    def require_running(self):
        if not self.is_running():
            raise BenchmarkError(f'{self.name} exited with status {self.process.returncode}')

    def connect(self, token=TOKEN, failures=None):
        self.require_running()
        return Client(self.address, self.ca_file, token, failures)

    def get(self, path):
        with self.connect() as client:
            return client.get(path)

    def put(self, path, body=None):
        with self.connect() as client:
            return client.put(path, body)

    def cpu_seconds(self):
        return self.earlier_cpu_seconds + (cpu_seconds(self.process) if self.is_running() else 0)

    def memory_mb(self, field):
        """Returns a field of the process's status file, such as VmRSS, or 0 if the process has exited."""
        if not self.is_running():
            return 0
        with open(f'/proc/{self.process.pid}/status') as file:
            match = re.search(rf'{field}:\s+(\d+)', file.read())
        return int(match[1]) * 1024 / 1e6 if match else 0

    def peak_rss_mb(self):
        return max(self.earlier_peak_rss_mb, self.memory_mb('VmHWM'))


class AgentGroup:
    """Agents of one program on their own loopback network, such as 127.63.0.0/24.

    Leaving the context kills the agents. Their logs are kept after an exception, or if keep_logs is set.
    """

    def __init__(self, program):
        self.program = program
        self.directory = tempfile.mkdtemp(prefix='bench')
        self.reservation, self.network = reserve_network()
        self.agents = []
        self.keep_logs = False

    def __enter__(self):
        return self

    def __exit__(self, exception_type, *_):
        for agent in self.agents:
            agent.kill()
        self.reservation.close()
        if exception_type or self.keep_logs:
            for agent in self.agents:
                shutil.rmtree(agent.data_dir, ignore_errors=True)
            print(f"The agents' logs are in {self.directory}", file=sys.stderr)
        else:
            shutil.rmtree(self.directory)

    def address(self, host):
        return f'{self.network}.{host}'

    def start(self, name, host, **settings):
        """Starts an agent on the address with the given host number, and returns it without waiting until it is ready."""
        config = {'node_name': name, 'data_dir': f'{self.directory}/{name}', 'bind_addr': self.address(host),
                  'client_addr': self.address(host), 'ports': PORTS, 'disable_update_check': True}
        self.agents.append(Agent(self.program, config | settings))
        return self.agents[-1]

    def wait_until_passing(self, agent):
        """Waits until the catalog lists the agent as passing. Restarts a Consul agent that exits before then.

        Consul 1.7.3 can panic at startup (https://github.com/hashicorp/consul/issues/7955). It also exits if its DNS or
        HTTP server takes more than a second to start.
        """
        def is_passing():
            for each in self.agents:
                if not each.is_running() and 'consul' in os.path.basename(self.program):
                    each.start()
                else:
                    each.require_running()
            with Client(agent.address, agent.ca_file) as client:
                return any(check['Status'] == 'passing' for check in client.get(f'/v1/health/node/{agent.name}'))

        wait_for(f'{agent.name} to join', is_passing, 0.05)

    def cpu_seconds(self):
        return sum(agent.cpu_seconds() for agent in self.agents)


class Cluster(AgentGroup):
    """The standard cluster of the benchmarks. Entering the context waits until the cluster is ready.

    secure enables ACLs and gossip encryption. tls enables mutual TLS between agents, and replaces HTTP with HTTPS.
    Other keyword arguments are added to the configuration of every agent.
    """

    def __init__(self, program, servers, clients=0, secure=False, tls=False, raft_multiplier=1, **settings):
        super().__init__(program)
        common = {
            'retry_join': [self.address(i + 1) for i in range(servers)],
            'retry_interval': '1s',
            'performance': {'raft_multiplier': raft_multiplier},
            'limits': {'http_max_conns_per_client': 10_000},
            **settings,
        }
        if secure:
            common.update(acl=ACL, encrypt=base64.b64encode(bytes(range(32))).decode())
        if tls:
            common['ports'] = dict(PORTS, http=-1, https=HTTP_PORT)
            common['ca_file'], _ = self.create_certificate('ca', 'basicConstraints=critical,CA:true', 'keyUsage=keyCertSign')
            common.update(verify_incoming_rpc=True, verify_outgoing=True, verify_server_hostname=True)

        for host in range(1, servers + clients + 1):
            role = 'server' if host <= servers else 'client'
            name, config = f'{role}{host}', dict(common)
            if role == 'server':
                config.update(server=True, bootstrap_expect=servers)
            if tls:
                config['cert_file'], config['key_file'] = self.create_certificate(
                    name, 'basicConstraints=CA:false', f'subjectAltName=DNS:{role}.dc1.consul,DNS:localhost,IP:{self.address(host)}')
            self.start(name, host, **config)
        self.servers, self.clients = self.agents[:servers], self.agents[servers:]

    def create_certificate(self, name, *extensions):
        """Returns the paths of a new certificate and its key. The certificate named ca signs the others."""
        command = (f'openssl req -x509 -newkey ec -pkeyopt ec_paramgen_curve:P-256 -nodes -days 365 -subj /CN={name}'
                   f' -config /dev/null -out {name}.pem -keyout {name}.key -addext {" -addext ".join(extensions)}')
        if name != 'ca':
            command += ' -CA ca.pem -CAkey ca.key'
        subprocess.run(command.split(), cwd=self.directory, check=True, capture_output=True)
        return f'{self.directory}/{name}.pem', f'{self.directory}/{name}.key'

    def __enter__(self):
        def count_voters():
            return sum(peer['Voter'] for peer in self.servers[0].get('/v1/operator/raft/configuration')['Servers'])

        with contextlib.ExitStack() as on_failure:
            on_failure.push(self)
            for agent in self.agents:
                self.wait_until_passing(agent)
                wait_for(f'{agent.name} to accept writes', lambda: agent.put('/v1/kv/ready'))
            wait_for('all servers to become voters', lambda: count_voters() == len(self.servers))
            on_failure.pop_all()
        return self

    def leader_and_follower(self):
        address = wait_for('a leader', lambda: self.servers[0].get('/v1/status/leader')).partition(':')[0]
        return sorted(self.servers, key=lambda server: server.address != address)[:2]


def reserve_network():
    """Reserves a loopback network. Returns the socket that holds the reservation, and the network prefix."""
    for third in range(256):
        with contextlib.suppress(OSError):
            return socket.create_server((f'127.63.{third}.254', HTTP_PORT)), f'127.63.{third}'
    sys.exit('no free loopback network in 127.63.0.0/16')
