"""The operations on the client agent's own services."""
import contextlib
import itertools
from collections.abc import Iterator
from typing import Any

from bench_cluster import wait_for

from . import dataset
from .dataset import serial
from .deployment import Deployment, expect
from .measure import Operation, repeated

TTL_CHECK = {'ttl': '1h', 'status': 'passing'}
REGISTERED_SERVICES = 10


def definitions(count: int, check: dict[str, Any]) -> list[dict[str, Any]]:
    return [{'name': f'local{number}', 'port': 8080, 'check': check} for number in range(count)]


def catalog_statuses(deployment: Deployment) -> list[str]:
    """Returns the statuses that the catalog holds for the checks of the client agent's services."""
    return [check['Status'] for check in deployment.get(f'health/node/{deployment.agent.name}') if check['ServiceID']]


def wait_for_sync(deployment: Deployment, services: list[str], tags: list[str]) -> None:
    """Waits until the catalog has the services' new tags, so that the operation includes the agent's sync."""
    def is_synced(service: str) -> bool:
        return [each['ServiceTags'] for each in deployment.get(f'catalog/service/{service}')] == [tags]

    for service in services:
        wait_for(f'{deployment.name} to sync {service}', lambda: is_synced(service), 0.05)


@contextlib.contextmanager
def local_services(count: int, checks: dict[Deployment, dict[str, Any]]) -> Iterator[None]:
    """Defines services with the given check on each client agent, and waits until they pass in the catalog."""
    def apply(services: dict[Deployment, list[dict[str, Any]]]) -> None:
        for deployment in services:
            deployment.define_services(services[deployment])
        for deployment in services:
            wait_for(f'{deployment.name} to sync its services',
                     lambda: catalog_statuses(deployment) == ['passing'] * len(services[deployment]), 0.5)

    apply({deployment: definitions(count, check) for deployment, check in checks.items()})
    try:
        yield
    finally:
        apply({deployment: [] for deployment in checks})


def operations(deployments: list[Deployment]) -> Iterator[Operation]:
    services = dataset.LOCAL_SERVICES * deployments[0].size
    registered = [f'registered{number}' for number in range(REGISTERED_SERVICES)]

    def register(deployment: Deployment) -> None:
        tags = [f'revision{next(serial)}']
        for name in registered:
            deployment.put('agent/service/register', {'name': name, 'tags': tags, 'check': TTL_CHECK})
        wait_for_sync(deployment, registered, tags)

    def reload(deployment: Deployment) -> None:
        *unchanged, last = definitions(services, TTL_CHECK)
        tags = [f'revision{next(serial)}']
        deployment.define_services([*unchanged, last | {'tags': tags}])
        wait_for_sync(deployment, [last['name']], tags)

    def read_health(deployment: Deployment) -> None:
        expect('status', deployment.get('agent/health/service/id/local1')['AggregatedStatus'], 'passing')

    def read_metrics(deployment: Deployment) -> None:
        expect('presence of gauges', 'Gauges' in deployment.get('agent/metrics'), True)

    with local_services(services, dict.fromkeys(deployments, TTL_CHECK)):
        yield repeated('Agent: list services',
                       lambda each: expect('number of services', len(each.get('agent/services')), services))
        yield repeated('Agent: health of a service', read_health)
        yield repeated('Agent: update a TTL check', lambda each: each.put('agent/check/pass/service:local1'))
        yield repeated('Agent: metrics', read_metrics)
        yield repeated('Agent: reload with one changed service', reload)
        yield repeated(f'Agent: register {REGISTERED_SERVICES} services', register)
        for deployment, name in itertools.product(deployments, registered):
            deployment.put(f'agent/service/deregister/{name}')
