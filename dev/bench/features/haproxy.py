"""The operations of registry-haproxy, which has no counterpart in Consul."""
import contextlib
import itertools
import json
import socket
import subprocess
from collections.abc import Iterator

from bench_cluster import TOKEN, BenchmarkError, RequestError, wait_for

from .cpu import CpuClock
from .deployment import Deployment, expect
from .measure import WARM_UP_SECONDS, Operation, paced, repeated

# This number is multiplied by the size.
SERVICES = 30
WARM_UP_CHANGES_PER_SECOND = 20
BACKEND_HOSTS, BACKEND_PORT = (101, 102, 103), 28080
FRONTEND_HOST, FIRST_FRONTEND_PORT = 110, 29000
BACKEND_CONFIG = '''\
global
    maxconn 400
defaults
    mode http
    timeout client 30s
frontend backends
    bind {addresses}
    http-request return status 200
'''


class LoadBalancer:
    """registry-haproxy and its HAProxy. A second HAProxy plays the backends. Closing the stack stops all of them."""

    def __init__(self, deployment: Deployment, stack: contextlib.ExitStack) -> None:
        self.deployment = deployment
        self.program = f'{deployment.cluster.program}-haproxy'
        self.directory = deployment.directory / f'haproxy{deployment.size}'
        self.directory.mkdir()
        self.config_file, self.socket_file = str(self.directory / 'config.json'), str(self.directory / 'admin.sock')
        self.services = [f'web{number}' for number in range(SERVICES * deployment.size)]
        self.backends = [deployment.cluster.address(host) for host in BACKEND_HOSTS]
        # Removes an instance of one service after the other, and adds it again.
        self.changes = itertools.cycle(itertools.product(self.services, (False, True)))

        backend_file = self.directory / 'backends.cfg'
        addresses = ','.join(f'{address}:{BACKEND_PORT}' for address in self.backends)
        backend_file.write_text(BACKEND_CONFIG.format(addresses=addresses))
        self.start(stack, 'haproxy', '-db', '-f', str(backend_file))
        for service, address in itertools.product(self.services, self.backends):
            self.register(service, address)
        stack.callback(deployment.put, 'catalog/deregister', {'Node': 'backends'})
        self.write_config()
        self.process = self.start(stack, self.program, 'run', '-exec', '-config', self.config_file)
        self.clock = CpuClock(self.process.pid)
        for service in self.services:
            self.wait_until_serving(service, self.backends)

    def start(self, stack: contextlib.ExitStack, *command: str) -> subprocess.Popen[bytes]:
        # registry-haproxy stops its HAProxy on SIGTERM, but cannot do so on SIGKILL.
        with open(self.directory / 'output.log', 'a') as log:
            process = subprocess.Popen(['setpriv', '--pdeathsig', 'TERM', *command], stdout=log, stderr=log)
        stack.enter_context(process)
        stack.callback(process.terminate)
        return process

    def write_config(self) -> None:
        frontend = self.deployment.cluster.address(FRONTEND_HOST)
        with open(self.config_file, 'w') as file:
            json.dump({
                'agents': self.deployment.url, 'agents_tls': {'ca': self.deployment.agent.ca_file}, 'token': TOKEN,
                'data_dir': str(self.directory),
                'haproxy': {'config': str(self.directory / 'haproxy.cfg'), 'socket': self.socket_file,
                            'max_connections': 100},
                'services': {service: {'bind': f'{frontend}:{port}'}
                             for port, service in enumerate(self.services, FIRST_FRONTEND_PORT)},
            }, file)

    def register(self, service: str, address: str) -> None:
        instance = {'ID': f'{service}-{address}', 'Service': service, 'Address': address, 'Port': BACKEND_PORT}
        self.deployment.put('catalog/register', {'Node': 'backends', 'Address': self.backends[0], 'Service': instance})

    def change_instance(self) -> None:
        """Adds or removes one instance, and waits until HAProxy has the change."""
        service, add = next(self.changes)
        *others, address = self.backends
        if add:
            self.register(service, address)
        else:
            self.deployment.put('catalog/deregister', {'Node': 'backends', 'ServiceID': f'{service}-{address}'})
        self.wait_until_serving(service, self.backends if add else others)

    def wait_until_serving(self, service: str, addresses: list[str]) -> None:
        wait_for(f'HAProxy to update {service}', lambda: self.serving_addresses(service) == set(addresses), 0.02)

    def serving_addresses(self, service: str) -> set[str]:
        """Returns the addresses of the servers that are running, and neither draining nor in maintenance."""
        if self.process.poll() is not None:
            raise BenchmarkError(f'registry-haproxy exited with status {self.process.returncode}')
        try:
            with socket.socket(socket.AF_UNIX) as connection, connection.makefile() as response:
                connection.connect(self.socket_file)
                connection.sendall(f'show servers state {service}\n'.encode())
                rows = [line.split() for line in response]
        except OSError as error:
            raise RequestError(f'{error!r} ({self.socket_file})') from error
        # Columns 4 to 6 are srv_addr, srv_op_state and srv_admin_state. A slot that the configuration disables
        # keeps the flag 4 after it has been enabled.
        return {row[4] for row in rows if row[5:7] in (['2', '0'], ['2', '4'])}

    def show_status(self) -> None:
        output = self.deployment.run(self.program, 'status', '-config', self.config_file)
        expect('presence of the last service', self.services[-1] in output, True)


def dismiss_problems(deployment: Deployment) -> bool:
    """Dismisses the outage that a stopped HAProxy leaves in the health summary. Returns whether there was one."""
    problems = [problem['ID'] for problem in deployment.get('health/summary')['Problems'] if problem['Dismissible']]
    for problem in problems:
        deployment.put(f'health/dismiss/{problem}')
    return bool(problems)


def operations(deployments: list[Deployment]) -> Iterator[Operation]:
    with contextlib.ExitStack() as stack:
        balancers = {each: LoadBalancer(each, stack) for each in deployments if not each.is_consul}
        for balancer in balancers.values():
            for _ in range(round(WARM_UP_CHANGES_PER_SECOND * WARM_UP_SECONDS)):
                balancer.change_instance()

        def clock(deployment: Deployment) -> float:
            return balancers[deployment].clock.seconds()

        yield paced('`registry-haproxy` with one instance change per second, per second',
                    lambda each: balancers[each].change_instance(), clock=clock, registry_only=True)
        yield paced('Idle `registry-haproxy`, per second', clock=clock, registry_only=True)
        yield repeated('CLI: `registry-haproxy status`', lambda each: balancers[each].show_status(), registry_only=True)
    for deployment in balancers:
        wait_for('the stopped HAProxy to be dismissed', lambda: dismiss_problems(deployment))
