"""Measures the CPU time of an operation in each deployment."""
import os
import statistics
import time
from collections.abc import Callable
from typing import NamedTuple

from bench_cluster import BenchmarkError

from .deployment import Deployment

ROUNDS = int(os.environ.get('BENCH_ROUNDS', 3))
WARM_UP_SECONDS = float(os.environ.get('BENCH_WARM_UP', 2))
TURN_SECONDS = 0.2
PACED_SECONDS = 2 * ROUNDS
PACED_WARM_UP_SECONDS = 3

Action = Callable[[Deployment], object]
Counter = Callable[[Deployment], float]
# The CPU seconds of one operation, by the name of the deployment.
Costs = dict[str, float]


class Operation(NamedTuple):
    """A row of the report. measure raises BenchmarkError if a response is wrong."""
    name: str
    measure: Callable[[list[Deployment]], Costs]


def repeated(name: str, run: Action, prepare: Action | None = None, registry_only: bool = False) -> Operation:
    """Returns an operation that runs back to back, while the deployments take turns.

    prepare precedes each run, and is not measured. It must be a small write, because followers apply it during the run.
    """
    def measure(deployments: list[Deployment]) -> Costs:
        selected = [each for each in deployments if not (registry_only and each.is_consul)]
        for deployment in selected:
            warm_up(deployment, name, run, prepare)
        rounds = [{each.name: take_turn(each, run, prepare, TURN_SECONDS) for each in selected} for _ in range(ROUNDS)]
        return {each.name: statistics.median(costs[each.name] for costs in rounds) for each in selected}

    return Operation(name, measure)


def paced(name: str, step: Action | None = None, count: Counter | None = None, seconds: int = PACED_SECONDS,
          clock: Counter = Deployment.cpu_seconds, registry_only: bool = False) -> Operation:
    """Returns an operation whose work happens in the background, in all deployments at the same time.

    step runs once per second. count returns the number of operations so far. Without it, the cost is per second.
    """
    def measure(deployments: list[Deployment]) -> Costs:
        selected = [each for each in deployments if not (registry_only and each.is_consul)]
        pace(selected, step, None, clock, PACED_WARM_UP_SECONDS)
        return pace(selected, step, count, clock, seconds)

    return Operation(name, measure)


def warm_up(deployment: Deployment, name: str, run: Action, prepare: Action | None = None, factor: int = 1) -> None:
    """Runs an action once to fill the caches. The first time, also repeats it for the JIT compiler.

    The limit is CPU time, so that other load on the host does not shorten the warm-up.
    """
    end = deployment.cpu_seconds() + factor * WARM_UP_SECONDS
    take_turn(deployment, run, prepare, 0)
    if not deployment.is_consul and name not in deployment.warm_operations:
        deployment.warm_operations.add(name)
        while deployment.cpu_seconds() < end:
            take_turn(deployment, run, prepare, TURN_SECONDS)


def take_turn(deployment: Deployment, run: Action, prepare: Action | None, seconds: float) -> float:
    """Runs an action at least once and until the time is up, and returns its mean CPU time."""
    deadline, runs = time.monotonic() + seconds, 0
    start, excluded = deployment.cpu_seconds(), 0.0
    while not runs or time.monotonic() < deadline:
        if prepare:
            before = deployment.cpu_seconds()
            prepare(deployment)
            excluded += deployment.cpu_seconds() - before
        run(deployment)
        runs += 1
    return (deployment.cpu_seconds() - start - excluded) / runs


def pace(deployments: list[Deployment], step: Action | None, count: Counter | None, clock: Counter,
         seconds: int) -> Costs:
    before = [(clock(each), count(each) if count else 0) for each in deployments]
    start = time.monotonic()
    for second in range(1, seconds + 1):
        if step:
            for deployment in deployments:
                step(deployment)
        time.sleep(max(0, start + second - time.monotonic()))
    elapsed, costs = time.monotonic() - start, {}
    for deployment, (cpu_before, count_before) in zip(deployments, before):
        operations = count(deployment) - count_before if count else elapsed
        if not operations:
            raise BenchmarkError(f'{deployment.name} completed no operation in {seconds} seconds')
        costs[deployment.name] = (clock(deployment) - cpu_before) / operations
    return costs
