"""The operations on the servers' data through the HTTP API."""
import base64
import gzip
import itertools
import json
import time
from collections.abc import Iterator

from bench_cluster import TOKEN, wait_for

from . import dataset
from .dataset import change_instance, change_key, serial
from .deployment import Deployment, expect
from .measure import Action, Costs, Operation, paced, repeated, warm_up

EVENTS_PER_SECOND = 10
EVENT_WARM_UP_INTERVAL_SECONDS = 0.25


def listing(name: str, path: str, count: int, prepare: Action | None = None, limited: bool = False) -> Operation:
    """Returns a read whose response must have count entries. A limited read uses the token with the large policy."""
    def read(deployment: Deployment) -> None:
        token = deployment.ids['limited token'] if limited else TOKEN
        expect(f'number of entries from {deployment.name}', len(deployment.get(path, token)), count)

    return repeated(name, read, prepare)


def catalog(deployments: list[Deployment]) -> Iterator[Operation]:
    size, agents = deployments[0].size, len(deployments[0].cluster.agents)
    services, wide = dataset.SERVICES * size, dataset.WIDE_INSTANCES * size
    failing = services // dataset.FAILING_SERVICE_INTERVAL
    instances = dataset.instance_count(deployments[0])
    node_checks = dataset.CHECKS_PER_INSTANCE * sum(
        len(range(0, count, dataset.NODES)) for count in (instances - wide, wide))
    statuses = {each.name: itertools.cycle(['warning', 'passing']) for each in deployments}

    def change_health(deployment: Deployment) -> None:
        registration = dataset.registration('svc0', 0, next(statuses[deployment.name]))
        expect('write result', deployment.put('catalog/register', registration), True)

    def register_and_deregister(deployment: Deployment) -> None:
        expect('write result', deployment.put('catalog/register', dataset.registration('new', 1)), True)
        expect('write result', deployment.put('catalog/deregister', {'Node': 'node1', 'ServiceID': 'new-1'}), True)

    def read_summary(deployment: Deployment) -> None:
        expect('presence of problems', bool(deployment.get('health/summary')['Problems']), True)

    yield paced('Idle agents, per second')
    yield paced('Agents with one health change per second, per second', change_health)
    yield repeated('Catalog: change an instance', change_instance)
    yield repeated('Catalog: register and deregister', register_and_deregister)
    # The services "wide" and "consul" add two entries.
    for name, path, count in [
        ('Catalog: list services', 'catalog/services', services + 2),
        ('Catalog: filter nodes', 'catalog/nodes?filter=Meta.rack==rack0', dataset.NODES // 10),
        ('Catalog: instances with a tag', 'catalog/service/wide?tag=v1', wide // 3),
        ('Health: all checks', 'health/state/any', instances * dataset.CHECKS_PER_INSTANCE + agents),
        ('Health: critical checks', 'health/state/critical', failing),
        ('Health: filter all checks', 'health/state/any?filter=Status==critical', failing),
        ('Health: checks of a node', 'health/node/node0', node_checks),
        ('Health: wide service', 'health/service/wide?passing', wide),
        ('Health: wide service, filtered and sorted', 'health/service/wide?near=_agent&filter=v1+in+Service.Tags',
         wide // 3),
        ('Web UI: services', 'internal/ui/services', services + 2),
        ('Web UI: nodes', 'internal/ui/nodes', dataset.NODES + agents),
    ]:
        yield listing(name, path, count, change_instance)
    yield listing('Catalog: list services with a limited token', 'catalog/services',
                  dataset.LARGE_POLICY_RULES * size // 2, change_instance, limited=True)
    yield repeated('Health: summary', read_summary, change_instance, registry_only=True)


def query(deployments: list[Deployment]) -> Iterator[Operation]:
    queries = dataset.QUERIES * deployments[0].size

    def execute(deployment: Deployment, prefix: str) -> None:
        service = next(serial) % queries
        expect('number of instances', len(deployment.get(f'query/{prefix}{service}/execute')['Nodes']),
               dataset.INSTANCES_PER_SERVICE - dataset.failing_instances(service))

    yield repeated('Prepared query: execute', lambda each: execute(each, 'query'))
    yield repeated('Prepared query: execute a template', lambda each: execute(each, 'any-svc'))
    yield listing('Prepared query: list', 'query', queries + 1)


def session(deployments: list[Deployment]) -> Iterator[Operation]:
    sessions = dataset.SESSIONS * deployments[0].size

    def lock(deployment: Deployment) -> None:
        holder = deployment.put('session/create', {'TTL': '60s', 'LockDelay': '0s'})['ID']
        expect('lock result', deployment.put(f'kv/lock?acquire={holder}'), True)
        expect('write result', deployment.put(f'session/destroy/{holder}'), True)

    def renew(deployment: Deployment) -> None:
        holder = deployment.ids[f'session{next(serial) % sessions}']
        expect('session', [each['ID'] for each in deployment.put(f'session/renew/{holder}')], [holder])

    yield repeated('Session: create, lock and destroy', lock)
    yield repeated('Session: renew', renew)
    yield listing('Session: list', 'session/list', sessions, lock)


def acl(deployments: list[Deployment]) -> Iterator[Operation]:
    size = deployments[0].size
    rules = dataset.read_rules(dataset.LARGE_POLICY_RULES * size)

    def create_and_delete_token(deployment: Deployment) -> None:
        accessor = deployment.put('acl/token', dataset.token_with('nodes'))['AccessorID']
        expect('write result', deployment.call('DELETE', f'acl/token/{accessor}'), True)

    def update_large_policy(deployment: Deployment) -> None:
        policy = {'Name': 'large', 'Rules': rules + dataset.read_rules(2, f'-new{next(serial)}')}
        updated = deployment.put(f'acl/policy/{deployment.ids["large policy"]}', policy)
        expect('rules', updated['Rules'], policy['Rules'])

    def delete_new_token(deployment: Deployment) -> None:
        for kind, name in ('token', 'new accessor'), ('policy', 'new policy'):
            if name in deployment.ids:
                deployment.call('DELETE', f'acl/{kind}/{deployment.ids.pop(name)}')

    def replace_token(deployment: Deployment) -> None:
        """Gives the new token a policy of its own, because both products cache each combination of policies."""
        ids, name = deployment.ids, f'new{next(serial)}'
        delete_new_token(deployment)
        ids['new policy'] = deployment.put('acl/policy', {'Name': name, 'Rules': dataset.read_rules(2, name)})['ID']
        token = deployment.put('acl/token', dataset.token_with('nodes', 'large', name))
        ids['new accessor'], ids['new token'] = token['AccessorID'], token['SecretID']

    def read_with_new_token(deployment: Deployment) -> None:
        instances = deployment.get('catalog/service/svc2', deployment.ids['new token'])
        expect('number of instances', len(instances), dataset.INSTANCES_PER_SERVICE)

    yield repeated('ACL: create and delete a token', create_and_delete_token)
    # The management, anonymous and limited tokens add three entries.
    yield listing('ACL: list tokens', 'acl/tokens', dataset.TOKENS * size + 3, create_and_delete_token)
    yield listing('ACL: request with a large policy', 'catalog/service/svc2', dataset.INSTANCES_PER_SERVICE,
                  limited=True)
    yield repeated('ACL: first request of a new token with a large policy', read_with_new_token, replace_token)
    for deployment in deployments:
        delete_new_token(deployment)
    yield repeated('ACL: update a large policy', update_large_policy)


def kv(deployments: list[Deployment]) -> Iterator[Operation]:
    keys = dataset.KEYS * deployments[0].size
    batch = range(dataset.MAX_TXN_OPERATIONS)

    def read_tree_with_gzip(deployment: Deployment) -> None:
        deployment.client.send('GET', '/v1/kv/data/?recurse', headers={'Accept-Encoding': 'gzip'})
        expect('number of keys', len(json.loads(gzip.decompress(deployment.client.receive()))), keys)

    def transact(deployment: Deployment, operations: list[dict[str, object]]) -> None:
        expect('number of results', len(deployment.put('txn', operations)['Results']), len(operations))

    def write_batch(deployment: Deployment) -> None:
        transact(deployment, dataset.set_operations('data', batch, base64.b64encode(b'%0100d' % next(serial)).decode()))

    def write_and_delete_tree(deployment: Deployment) -> None:
        for numbers in dataset.batches(range(keys // 10)):
            transact(deployment, dataset.set_operations('temporary', numbers))
        expect('write result', deployment.call('DELETE', 'kv/temporary/?recurse'), True)

    gets: list[dict[str, object]] = [{'KV': {'Verb': 'get', 'Key': dataset.key('data', number)}} for number in batch]
    yield listing('KV: read a key', f'kv/{dataset.key("data", 1)}', 1)
    yield repeated('KV: write a key', change_key)
    yield listing('KV: read 100 keys', 'kv/data/app0/?recurse', dataset.KEYS_PER_DIRECTORY, change_key)
    yield listing('KV: read all keys', 'kv/data/?recurse', keys, change_key)
    yield repeated('KV: read all keys with gzip', read_tree_with_gzip, change_key)
    yield listing('KV: read all keys with a limited token', 'kv/data/?recurse', keys // 2, change_key, limited=True)
    yield listing('KV: list all keys', 'kv/data/?keys', keys, change_key)
    yield listing('KV: list directories', 'kv/data/?keys&separator=/', keys // dataset.KEYS_PER_DIRECTORY, change_key)
    yield repeated('Transaction: read 64 keys', lambda each: transact(each, gets))
    yield repeated('Transaction: write 64 keys', write_batch)
    yield repeated('KV: write and delete a tree', write_and_delete_tree)


def event(deployments: list[Deployment]) -> Iterator[Operation]:
    def fire(deployment: Deployment) -> None:
        for _ in range(EVENTS_PER_SECOND):
            deployment.ids['last event'] = deployment.put('event/fire/deploy', str(next(serial)))['ID']

    def has_last_event(deployment: Deployment, events: list[dict[str, object]]) -> bool:
        return deployment.ids['last event'] in [each['ID'] for each in events]

    def fire_without_backlog(deployment: Deployment) -> None:
        fire(deployment)
        time.sleep(EVENT_WARM_UP_INTERVAL_SECONDS)

    def fire_and_deliver(deployments: list[Deployment]) -> Costs:
        for deployment in deployments:
            warm_up(deployment, firing.name, fire_without_backlog)
        costs = firing.measure(deployments)
        for deployment in deployments:
            for agent in deployment.cluster.agents:
                wait_for(f'{agent.name} of {deployment.name} to receive the last event',
                         lambda: has_last_event(deployment, agent.get('/v1/event/list')))
        return costs

    def list_events(deployment: Deployment) -> None:
        expect('presence of the last event', has_last_event(deployment, deployment.get('event/list')), True)

    firing = paced(f'Agents with {EVENTS_PER_SECOND} events per second, per second', fire)
    yield Operation(firing.name, fire_and_deliver)
    yield repeated('Event: list', list_events)


def snapshot(deployments: list[Deployment]) -> Iterator[Operation]:
    archives: dict[str, bytes] = {}
    leaders = {each: each.leader().connect() for each in deployments}

    def save(deployment: Deployment) -> None:
        archives[deployment.name] = leaders[deployment].call('GET', '/v1/snapshot')
        last_key = dataset.key('data', dataset.KEYS * deployment.size - 1)
        expect('presence of the last key', last_key.encode() in gzip.decompress(archives[deployment.name]), True)

    def restore(deployment: Deployment) -> None:
        deployment.put('snapshot', archives[deployment.name])
        for server in deployment.cluster.servers:
            with server.connect() as client:
                wait_for(f'{server.name} to restore the snapshot',
                         lambda: client.get('/v1/kv/ready?keys&stale') == ['ready'], 0.1)

    def write_unsaved_key(deployment: Deployment) -> None:
        deployment.put('kv/ready-unsaved')
        for server in deployment.cluster.servers:
            wait_for(f'{server.name} to apply a write', lambda: server.get('/v1/kv/ready-unsaved?stale'), 0.05)

    yield repeated('Snapshot: save', save, change_key)
    if len(archives) == len(deployments):
        yield repeated('Snapshot: restore', restore, write_unsaved_key)
