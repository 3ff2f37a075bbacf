"""The cost of blocking queries that wait on the client agent, and of a script check beside them."""
import contextlib
import selectors
from collections.abc import Iterator

from bench_cluster import Client

from . import checks, dataset
from .deployment import Deployment, expect
from .measure import Operation, paced

# This number is the same at every size.
QUERIES = 3000
PREFIX = 'waiting'
# The measurement covers a whole idle timeout of registry's HTTP server, so that it includes any work per connection.
MEASURED_SECONDS = 30


def set_keys(deployment: Deployment, value: str) -> None:
    for numbers in dataset.batches(range(QUERIES)):
        deployment.put('txn', dataset.set_operations(PREFIX, numbers, value))


def start_query(client: Client, number: int) -> None:
    path = f'/v1/kv/{dataset.key(PREFIX, number)}'
    client.get(path)
    client.send('GET', f'{path}?index={client.index}&wait=10m')


def count_responses(clients: list[Client]) -> int:
    with selectors.DefaultSelector() as selector:
        for client in clients:
            selector.register(client.connection.sock, selectors.EVENT_READ)
        return len(selector.select(0))


@contextlib.contextmanager
def waiting_queries(deployment: Deployment) -> Iterator[None]:
    """Keeps blocking queries waiting, each with its own connection and key. Then verifies that a write wakes them."""
    set_keys(deployment, '')
    with contextlib.ExitStack() as stack:
        clients = [stack.enter_context(deployment.agent.connect()) for _ in range(QUERIES)]
        for number, client in enumerate(clients):
            start_query(client, number)
        yield
        expect(f'number of early responses from {deployment.name}', count_responses(clients), 0)
        set_keys(deployment, dataset.ENCODED_VALUE)
        for client in clients:
            expect('presence of the new value', dataset.ENCODED_VALUE.encode() in client.receive(), True)
    deployment.call('DELETE', f'kv/{PREFIX}/?recurse')


def operations(deployments: list[Deployment]) -> Iterator[Operation]:
    yield paced('Idle client agent, per second', clock=Deployment.agent_cpu_seconds)
    with contextlib.ExitStack() as stack:
        for deployment in deployments:
            stack.enter_context(waiting_queries(deployment))
        yield paced(f'Client agent with {QUERIES:,} waiting queries, per second', seconds=MEASURED_SECONDS,
                    clock=Deployment.agent_cpu_seconds)
        yield checks.script_runs(f'Check: script, beside {QUERIES:,} waiting queries')
