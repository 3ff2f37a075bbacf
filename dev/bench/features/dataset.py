"""The data that every deployment holds, and the small writes that invalidate cached responses."""
import base64
import concurrent.futures
import itertools
from collections.abc import Callable
from typing import Any

from bench_cluster import Client

from .deployment import Deployment, expect

# These numbers are the same at every size.
NODES, INSTANCES_PER_SERVICE, CHECKS_PER_INSTANCE = 100, 3, 2
# These numbers are multiplied by the size. The service named "wide" has WIDE_INSTANCES.
SERVICES, WIDE_INSTANCES, KEYS, SESSIONS = 200, 30, 5000, 100
POLICIES, TOKENS, LARGE_POLICY_RULES, QUERIES, LOCAL_SERVICES = 50, 200, 100, 50, 50

FAILING_SERVICE_INTERVAL = 50
KEYS_PER_DIRECTORY = 100
MAX_TXN_OPERATIONS = 64
LOAD_CONNECTIONS = 8
VALUE = 'v' * 100
ENCODED_VALUE = base64.b64encode(VALUE.encode()).decode()

# A source of unique numbers, for values that must change and for names that must rotate.
serial = itertools.count(1)


def key(prefix: str, number: int) -> str:
    return f'{prefix}/app{number // KEYS_PER_DIRECTORY}/key{number % KEYS_PER_DIRECTORY}'


def set_operations(prefix: str, numbers: range, value: str = ENCODED_VALUE) -> list[dict[str, Any]]:
    return [{'KV': {'Verb': 'set', 'Key': key(prefix, number), 'Value': value}} for number in numbers]


def batches(numbers: range) -> list[range]:
    return [numbers[first:first + MAX_TXN_OPERATIONS] for first in range(0, len(numbers), MAX_TXN_OPERATIONS)]


def node_address(node: int) -> str:
    return f'10.1.0.{node + 1}'


def instance_address(number: int) -> str:
    return f'10.2.{number // 250}.{number % 250 + 1}'


def instance_count(deployment: Deployment) -> int:
    return (SERVICES * INSTANCES_PER_SERVICE + WIDE_INSTANCES) * deployment.size


def failing_instances(service: int) -> int:
    return int(service % FAILING_SERVICE_INTERVAL == FAILING_SERVICE_INTERVAL - 1)


def registration(service: str, number: int, status: str = 'passing', revision: int = 0) -> dict[str, Any]:
    """Returns the catalog registration of an instance. Its number determines its node, address and version tag."""
    instance, node = f'{service}-{number}', number % NODES
    return {
        'Node': f'node{node}', 'Address': node_address(node), 'NodeMeta': {'rack': f'rack{node % 10}'},
        'Service': {'ID': instance, 'Service': service, 'Address': instance_address(number), 'Port': 8080,
                    'Tags': ['http', f'v{number % 3}'], 'Meta': {'revision': str(revision)}},
        'Checks': [{'CheckID': f'{instance}:{check}', 'Name': f'check{check}', 'ServiceID': instance,
                    'Status': 'passing' if check else status, 'Output': f'HTTP GET /health: 200 OK, {revision}'}
                   for check in range(CHECKS_PER_INSTANCE)],
    }


def read_rules(count: int, suffix: str = '') -> str:
    """Returns ACL rules that allow reading every second service and key directory, up to count rules."""
    return ''.join(f'service "svc{number}{suffix}" {{ policy = "read" }}\n'
                   f'key_prefix "data/app{number}{suffix}/" {{ policy = "read" }}\n' for number in range(0, count, 2))


def token_with(*policies: str) -> dict[str, Any]:
    return {'Policies': [{'Name': policy} for policy in policies]}


def grow(deployment: Deployment, size: int) -> None:
    """Adds the data that the deployment lacks for the given size."""
    old_size, ids = deployment.size, deployment.ids

    def added(usual_count: int) -> range:
        return range(usual_count * old_size, usual_count * size)

    def create(numbers: range, request: Callable[[Client, int], object]) -> None:
        def send_share(first: int) -> None:
            with deployment.agent.connect() as client:
                for number in numbers[first::LOAD_CONNECTIONS]:
                    request(client, number)

        with concurrent.futures.ThreadPoolExecutor(LOAD_CONNECTIONS) as pool:
            list(pool.map(send_share, range(LOAD_CONNECTIONS)))

    def register(client: Client, number: int) -> None:
        service, position = divmod(number, INSTANCES_PER_SERVICE)
        status = 'critical' if position < failing_instances(service) else 'passing'
        client.put('/v1/catalog/register', registration(f'svc{service}', number, status))

    def create_session(client: Client, number: int) -> None:
        session = {'Node': f'node{number % NODES}', 'Checks': [], 'NodeChecks': [], 'TTL': '1h'}
        ids[f'session{number}'] = client.put('/v1/session/create', session)['ID']
        expect('lock result', client.put(f'/v1/kv/locks/{number}?acquire={ids[f"session{number}"]}'), True)

    if old_size:
        # Consul's client agent would use an updated policy only after 30 seconds, so these objects are replaced.
        deployment.call('DELETE', f'acl/token/{ids["limited accessor"]}')
        deployment.call('DELETE', f'acl/policy/{ids["large policy"]}')
    else:
        deployment.put('acl/policy', {'Name': 'nodes', 'Rules': 'node_prefix "" { policy = "read" }'})
        deployment.call('POST', 'query', {'Name': 'any-', 'Template': {'Type': 'name_prefix_match'},
                                          'Service': {'Service': '${name.suffix}'}})
    large = deployment.put('acl/policy', {'Name': 'large', 'Rules': read_rules(LARGE_POLICY_RULES * size)})
    limited = deployment.put('acl/token', token_with('nodes', 'large'))
    ids['large policy'] = large['ID']
    ids['limited accessor'], ids['limited token'] = limited['AccessorID'], limited['SecretID']

    create(added(SERVICES * INSTANCES_PER_SERVICE), register)
    create(added(WIDE_INSTANCES), lambda client, i: client.put('/v1/catalog/register', registration('wide', i)))
    key_batches = batches(added(KEYS))
    create(range(len(key_batches)), lambda client, i: client.put('/v1/txn', set_operations('data', key_batches[i])))
    create(added(SESSIONS), create_session)
    create(added(POLICIES),
           lambda client, i: client.put('/v1/acl/policy', {'Name': f'policy{i}', 'Rules': read_rules(4, f'-{i}')}))
    create(added(TOKENS),
           lambda client, i: client.put('/v1/acl/token', token_with('nodes', f'policy{i % (POLICIES * size)}')))
    create(added(QUERIES),
           lambda client, i: client.call('POST', '/v1/query', {'Name': f'query{i}', 'Service': {'Service': f'svc{i}'}}))
    deployment.size = size


def change_key(deployment: Deployment) -> None:
    expect('write result', deployment.put(f'kv/{key("data", 0)}', f'{next(serial):0100}'), True)


def change_instance(deployment: Deployment) -> None:
    """Changes the metadata and the check output of an instance of the wide service."""
    expect('write result', deployment.put('catalog/register', registration('wide', 0, revision=next(serial))), True)
