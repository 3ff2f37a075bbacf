#!/usr/bin/env python3
"""Measures the CPU time of each feature beside Consul's, at a usual size and at ten times that size.

Prints the ratio to Consul and the growth, worst first, and exits with 1 if an operation failed. Requires HAProxy.
"Features" in docs/reference/benchmarks.md describes the method.

Environment:
  BENCH_GROUPS     a comma-separated selection of: catalog, dns, query, session, acl, kv, event, cli, agent, checks,
                   haproxy, waiting, snapshot (default: all)
  BENCH_SIZES      a comma-separated selection of: 1, 10 (default: both)
  BENCH_ROUNDS     the number of rounds per operation (default: 3)
  BENCH_WARM_UP    the CPU seconds for which each operation runs before it is first measured (default: 2)
  BENCH_PROGRAMS, REGISTRY, BASELINE, CONSUL    as in bench.py
"""
import contextlib
import resource
import shutil
import sys
from collections.abc import Callable, Iterator

sys.dont_write_bytecode = True
from bench_cluster import BenchmarkError, Cluster, find_programs, select, use_x25519
from features import agent, api, checks, commands, dataset, dns, haproxy, measure, waiting
from features.deployment import Deployment
from features.report import Report

CLUSTER_WARM_UP_FACTOR = 10

Group = Callable[[list[Deployment]], Iterator[measure.Operation]]
# A restore leaves background work behind, so the snapshots come last.
GROUPS: dict[str, Group] = {
    'catalog': api.catalog, 'dns': dns.operations, 'query': api.query, 'session': api.session, 'acl': api.acl,
    'kv': api.kv, 'event': api.event, 'cli': commands.operations, 'agent': agent.operations,
    'checks': checks.operations, 'haproxy': haproxy.operations, 'waiting': waiting.operations, 'snapshot': api.snapshot,
}


def send_small_requests(deployment: Deployment) -> None:
    """Uses the code that the operations share: TLS, HTTP, DNS, ACLs, RPC and Raft."""
    dataset.change_key(deployment)
    for path in f'kv/{dataset.key("data", 0)}', 'health/service/svc0', 'catalog/service/svc1':
        deployment.get(path)
    for record_type in dns.A, dns.SRV:
        dns.resolve(deployment, 'svc1.service.consul', record_type, dataset.INSTANCES_PER_SERVICE)


def start(name: str, program: str, stack: contextlib.ExitStack) -> Deployment:
    # The long election timeout keeps the leader while the benchmark saturates the host.
    cluster = Cluster(program, 3, 1, secure=True, tls=True, raft_multiplier=5, enable_local_script_checks=True)
    return Deployment(name, stack.enter_context(cluster))


def measure_size(deployments: list[Deployment], size: int, groups: list[str], report: Report) -> None:
    for deployment in deployments:
        dataset.grow(deployment, size)
        measure.warm_up(deployment, 'cluster', send_small_requests, factor=CLUSTER_WARM_UP_FACTOR)

    @contextlib.contextmanager
    def reporting_failure(name: str) -> Iterator[None]:
        try:
            yield
        except BenchmarkError as error:
            report.add_failure(name, size, error)
            for deployment in deployments:
                deployment.cluster.keep_logs = True

    for group in groups:
        with reporting_failure(f'group {group}'):
            for operation in GROUPS[group](deployments):
                with reporting_failure(operation.name):
                    report.add(operation.name, size, operation.measure(deployments))


def main() -> None:
    use_x25519()
    groups = sorted(select('BENCH_GROUPS', GROUPS), key=list(GROUPS).index)
    sizes = sorted(map(int, select('BENCH_SIZES', ['1', '10'])))
    if 'haproxy' in groups and not shutil.which('haproxy'):
        raise BenchmarkError('haproxy is not on the PATH. Install it, or omit its group from BENCH_GROUPS.')
    # The waiting queries need a file descriptor each, in this script and in Consul, which inherits the limit.
    max_files = resource.getrlimit(resource.RLIMIT_NOFILE)[1]
    resource.setrlimit(resource.RLIMIT_NOFILE, (max_files, max_files))
    programs, report = find_programs(), Report(sizes)
    try:
        with contextlib.ExitStack() as stack:
            # The sizes share their clusters, so that the JVMs warm up once, while the operations are cheap.
            deployments = [start(name, program, stack) for name, program in programs.items()]
            for size in sizes:
                measure_size(deployments, size, groups, report)
    finally:
        report.print_tables()
    if report.failures:
        raise BenchmarkError('these operations failed:\n' + '\n'.join(report.failures))


if __name__ == '__main__':
    try:
        main()
    except BenchmarkError as error:
        sys.exit(f'bench-features: {error}')
