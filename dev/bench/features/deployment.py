"""One product's cluster, as the operations use it."""
import json
import os
import resource
import subprocess
from pathlib import Path
from typing import Any

from bench_cluster import HTTP_PORT, TIMEOUT_SECONDS, TOKEN, Agent, BenchmarkError, Cluster

from .cpu import CpuClock

CONSUL = 'Consul'


def expect(description: str, actual: object, expected: object) -> None:
    """Fails the operation if a response is wrong, so that a fast error never counts as a fast operation."""
    if actual != expected:
        raise BenchmarkError(f'wrong {description}: expected {expected!r:.200}, got {actual!r:.200}')


def exited_children_cpu_seconds() -> float:
    usage = resource.getrusage(resource.RUSAGE_CHILDREN)
    return usage.ru_utime + usage.ru_stime


class Deployment:
    """Three servers and a client agent, which receives all requests."""

    def __init__(self, name: str, cluster: Cluster) -> None:
        self.name, self.cluster = name, cluster
        # The multiple of the usual data set that the cluster holds.
        self.size = 0
        self.is_consul = name == CONSUL
        self.directory = Path(cluster.directory)
        self.agent = cluster.clients[0]
        self.url = f'https://{self.agent.address}:{HTTP_PORT}'
        self.client = self.agent.connect()
        self.clocks = [CpuClock(agent.process.pid) for agent in cluster.agents]
        self.command_cpu_seconds = 0.0
        # The generated IDs and secrets of the data set, by the object's name.
        self.ids: dict[str, str] = {}
        self.warm_operations: set[str] = set()

    def cpu_seconds(self) -> float:
        """Returns the CPU time of all agents and of the commands that have run."""
        return sum(clock.seconds() for clock in self.clocks) + self.command_cpu_seconds

    def agent_cpu_seconds(self) -> float:
        """Returns the CPU time of the client agent alone."""
        return self.clocks[self.cluster.agents.index(self.agent)].seconds()

    def leader(self) -> Agent:
        """Returns the leader, which saves the snapshots, because Consul sometimes truncates a forwarded one."""
        leader: Agent = self.cluster.leader_and_follower()[0]
        return leader

    def call(self, method: str, path: str, body: object = None, token: str = TOKEN) -> Any:
        """Sends a request for a path below /v1, and returns the decoded response. Fails on an error status."""
        self.client.send(method, f'/v1/{path}', body, {'Authorization': f'Bearer {token}'})
        return json.loads(self.client.receive() or 'null')

    def get(self, path: str, token: str = TOKEN) -> Any:
        return self.call('GET', path, token=token)

    def put(self, path: str, body: object = None) -> Any:
        return self.call('PUT', path, body)

    def run(self, *command: str, status: int = 0, on_leader: bool = False) -> str:
        """Runs a command against the client agent or the leader, and returns its output. Fails on any other status."""
        url = f'https://{self.leader().address}:{HTTP_PORT}' if on_leader else self.url
        environment = dict(os.environ, CONSUL_HTTP_ADDR=url, CONSUL_HTTP_TOKEN=TOKEN, CONSUL_CACERT=self.agent.ca_file)
        before = exited_children_cpu_seconds()
        result = subprocess.run(command, env=environment, cwd=self.directory, capture_output=True, text=True,
                                timeout=TIMEOUT_SECONDS)
        self.command_cpu_seconds += exited_children_cpu_seconds() - before
        if result.returncode != status:
            raise BenchmarkError(f'{" ".join(command)} exited with status {result.returncode}: '
                                 f'{(result.stderr or result.stdout)[:200]}')
        return result.stdout

    def define_services(self, services: list[dict[str, Any]]) -> None:
        """Replaces the services in the client agent's configuration file, and reloads it."""
        file = Path(f'{self.agent.data_dir}.json')
        file.write_text(json.dumps(json.loads(file.read_text()) | {'services': services}))
        self.put('agent/reload')
