"""The health checks that the client agent runs."""
import contextlib
import http.server
import math
import threading
from collections.abc import Callable, Iterator
from pathlib import Path
from typing import Any

from bench_cluster import wait_for

from .agent import catalog_statuses, local_services
from .dataset import LOCAL_SERVICES
from .deployment import Deployment, expect
from .measure import PACED_SECONDS, Costs, Operation, paced

# This number is multiplied by the size. As many scripts as other checks would saturate two cores.
SCRIPT_CHECKS = 10
TARGET_HOST, TARGET_PORT = 100, 28080


def run_log(deployment: Deployment) -> Path:
    """Returns the file to which each run of a check adds one byte. A busy agent runs fewer checks than configured."""
    return deployment.directory / 'check-runs'


def target_address(deployment: Deployment) -> str:
    return f'{deployment.cluster.address(TARGET_HOST)}:{TARGET_PORT}'


@contextlib.contextmanager
def serve_target(deployment: Deployment) -> Iterator[None]:
    """Serves the HTTP and TCP checks. Each run opens one connection, because the server speaks HTTP/1.0."""
    class Handler(http.server.BaseHTTPRequestHandler):
        def handle(self) -> None:
            log.write(b'\n')
            with contextlib.suppress(ConnectionError):
                super().handle()

        def do_GET(self) -> None:
            self.send_response_only(200)
            self.end_headers()

    class Server(http.server.ThreadingHTTPServer):
        request_queue_size = 1024

    address = deployment.cluster.address(TARGET_HOST), TARGET_PORT
    with open(run_log(deployment), 'ab', buffering=0) as log, Server(address, Handler) as server:
        threading.Thread(target=server.serve_forever, daemon=True).start()
        try:
            yield
        finally:
            server.shutdown()


def count_runs(deployment: Deployment) -> int:
    log = run_log(deployment)
    return log.stat().st_size if log.exists() else 0


def check_runs(name: str, usual_count: int, check: Callable[[Deployment], dict[str, Any]]) -> Operation:
    """Returns the runs of a kind of check. The servers take no part in a run, so only the client agent counts."""
    def measure(deployments: list[Deployment]) -> Costs:
        # The interval grows with the number of checks, so that every size has the same number of runs per second.
        interval, count = deployments[0].size, usual_count * deployments[0].size
        # The runs are not spread evenly, so the measurement covers whole intervals.
        seconds = math.ceil(PACED_SECONDS / interval) * interval
        runs = paced(name, count=count_runs, seconds=seconds, clock=Deployment.agent_cpu_seconds)
        earlier_runs = {each: count_runs(each) for each in deployments}
        # registry runs new checks in a burst, unless they start as passing.
        settings = {'interval': f'{interval}s', 'status': 'passing'}
        with local_services(count, {each: check(each) | settings for each in deployments}):
            for deployment in deployments:
                wait_for(f'{deployment.name} to run its checks',
                         lambda: count_runs(deployment) - earlier_runs[deployment] >= count)
            costs = runs.measure(deployments)
            for deployment in deployments:
                expect(f'check statuses in {deployment.name}', set(catalog_statuses(deployment)), {'passing'})
        return costs

    return Operation(name, measure)


def script_runs(name: str) -> Operation:
    return check_runs(name, SCRIPT_CHECKS, lambda each: {'args': ['/bin/sh', '-c', 'echo >>"$0"', str(run_log(each))]})


def operations(deployments: list[Deployment]) -> Iterator[Operation]:
    with contextlib.ExitStack() as stack:
        for deployment in deployments:
            stack.enter_context(serve_target(deployment))
        yield check_runs('Check: HTTP', LOCAL_SERVICES, lambda each: {'http': f'http://{target_address(each)}/'})
        yield check_runs('Check: TCP', LOCAL_SERVICES, lambda each: {'tcp': target_address(each)})
        yield script_runs('Check: script')
