"""The DNS operations."""
import ipaddress
import socket
import struct
from collections.abc import Iterator

from bench_cluster import DNS_PORT, RequestError

from . import dataset
from .dataset import change_instance, serial
from .deployment import Deployment, expect
from .measure import Operation, repeated

A, PTR, SRV = 1, 12, 33
NOERROR, SERVFAIL, NXDOMAIN = 0, 2, 3
TIMEOUT_SECONDS = 30
MAX_UDP_BYTES = 4096
# The OPT record of RFC 6891, section 6.1.2.
EDNS = struct.pack('!BHHIH', 0, 41, MAX_UDP_BYTES, 0, 0)


def encode_label(label: str) -> bytes:
    return bytes([len(label)]) + label.encode()


def exchange(address: str, query: bytes, tcp: bool) -> bytes:
    with socket.socket(type=socket.SOCK_STREAM if tcp else socket.SOCK_DGRAM) as connection:
        connection.settimeout(TIMEOUT_SECONDS)
        connection.connect((address, DNS_PORT))
        if not tcp:
            connection.send(query)
            return connection.recv(MAX_UDP_BYTES)
        connection.sendall(struct.pack('!H', len(query)) + query)
        with connection.makefile('rb') as stream:
            return stream.read(int.from_bytes(stream.read(2), 'big'))


def resolve(deployment: Deployment, name: str, record_type: int, answers: int, rcode: int = NOERROR,
            content: bytes = b'', tcp: bool = False) -> None:
    """Sends a query, and fails unless the response has the rcode, the number of answers and the content."""
    question = b''.join(map(encode_label, name.split('.'))) + struct.pack('!BHH', 0, record_type, 1)
    try:
        response = exchange(deployment.agent.address, struct.pack('!6H', 1, 0, 1, 0, 0, 1) + question + EDNS, tcp)
        _, flags, _, count = struct.unpack_from('!4H', response)
    except (OSError, struct.error) as error:
        raise RequestError(f'{error!r} (DNS {name})') from error
    expect(f'rcode and number of answers for {name} from {deployment.name}', (flags & 15, count), (rcode, answers))
    expect(f'presence of {content!r} for {name} from {deployment.name}', content in response, True)


def reverse_name(address: str) -> str:
    return ipaddress.ip_address(address).reverse_pointer


def operations(deployments: list[Deployment]) -> Iterator[Operation]:
    size = deployments[0].size
    services, wide = dataset.SERVICES * size, dataset.WIDE_INSTANCES * size

    def service(deployment: Deployment, pattern: str, record_type: int, names: int) -> None:
        number = next(serial) % names
        answers = dataset.INSTANCES_PER_SERVICE - dataset.failing_instances(number)
        resolve(deployment, pattern.format(number), record_type, answers)

    def unknown_service(deployment: Deployment) -> None:
        resolve(deployment, f'unknown{next(serial)}.service.consul', A, 0, NXDOMAIN)

    def node(deployment: Deployment) -> None:
        number = next(serial) % dataset.NODES
        resolve(deployment, f'node{number}.node.consul', A, 1, content=socket.inet_aton(dataset.node_address(number)))

    def reverse_node(deployment: Deployment) -> None:
        number = next(serial) % dataset.NODES
        resolve(deployment, reverse_name(dataset.node_address(number)), PTR, 1, content=encode_label(f'node{number}'))

    def reverse_instance(deployment: Deployment) -> None:
        # The wide service shares the addresses of the first instances.
        number = wide + next(serial) % (dataset.instance_count(deployment) - 2 * wide)
        resolve(deployment, reverse_name(dataset.instance_address(number)), PTR, 1,
                content=encode_label(f'svc{number // dataset.INSTANCES_PER_SERVICE}'))

    def reverse_unknown(deployment: Deployment) -> None:
        # Consul passes an unknown address to its recursors, and fails because it has none.
        address = ipaddress.ip_address('10.3.0.0') + next(serial) % 65536
        resolve(deployment, address.reverse_pointer, PTR, 0, SERVFAIL if deployment.is_consul else NXDOMAIN)

    yield repeated('DNS: service, A', lambda each: service(each, 'svc{}.service.consul', A, services))
    yield repeated('DNS: service, SRV', lambda each: service(each, 'svc{}.service.consul', SRV, services))
    yield repeated('DNS: wide service over TCP', lambda each: resolve(each, 'wide.service.consul', SRV, wide, tcp=True),
                   change_instance)
    yield repeated('DNS: prepared query', lambda each: service(each, 'query{}.query.consul', A, dataset.QUERIES * size))
    yield repeated('DNS: node', node)
    yield repeated('DNS: unknown service', unknown_service)
    yield repeated('DNS: reverse lookup of a node', reverse_node)
    yield repeated('DNS: reverse lookup of an instance', reverse_instance)
    yield repeated('DNS: reverse lookup of an instance after a change', reverse_instance, change_instance)
    yield repeated('DNS: reverse lookup of an unknown address', reverse_unknown)
