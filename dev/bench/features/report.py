"""Collects the results, and prints them as Markdown tables."""
import sys

from .deployment import CONSUL
from .measure import Costs


def divide(dividend: float | None, divisor: float | None) -> float | None:
    return dividend / divisor if dividend and divisor else None


def format_figure(figure: float | None) -> str:
    if figure is None:
        return ''
    return f'{figure:,.{0 if figure >= 100 else 1 if figure >= 10 else 2}f}'


class Report:
    """The results of a run. Each result is also logged to standard error, to show the progress."""

    def __init__(self, sizes: list[int]) -> None:
        self.sizes = sizes
        # The CPU milliseconds by program, operation and size.
        self.millis: dict[str, dict[str, dict[int, float]]] = {}
        self.failures: list[str] = []

    def add(self, operation: str, size: int, costs: Costs) -> None:
        for program, seconds in costs.items():
            self.millis.setdefault(program, {}).setdefault(operation, {})[size] = 1000 * seconds
        figures = ', '.join(f'{program} {format_figure(1000 * seconds)} ms' for program, seconds in costs.items())
        print(f'×{size} {operation}: {figures}', file=sys.stderr)

    def add_failure(self, operation: str, size: int, error: Exception) -> None:
        self.failures.append(f'×{size} {operation}: {error}')
        print(self.failures[-1], file=sys.stderr)

    def print_tables(self) -> None:
        """Prints a table for each build of registry, or Consul's figures if it ran alone."""
        for program in [name for name in self.millis if name != CONSUL] or list(self.millis):
            self.print_table(program)

    def print_table(self, program: str) -> None:
        """Orders the rows by their highest ratio. The operations that Consul lacks follow, ordered by their growth."""
        rows = []
        for operation, ours in self.millis[program].items():
            consul = self.millis.get(CONSUL, {}).get(operation, {})
            ratios = [divide(ours.get(size), consul.get(size)) for size in self.sizes]
            growth = [divide(each.get(10), each.get(1)) for each in (ours, consul)]
            rank = max(ratio or 0 for ratio in ratios), growth[0] or 0
            rows.append((rank, operation, [*map(ours.get, self.sizes), *ratios, *growth]))
        columns = [*(f'{program} ×{size}, ms' for size in self.sizes),
                   *(f'Ratio to Consul ×{size}' for size in self.sizes), 'Growth', "Consul's growth"]
        print('| CPU time |', ' | '.join(columns), '|')
        print('|---|' + '---:|' * len(columns))
        for _, operation, figures in sorted(rows, key=lambda row: row[0], reverse=True):
            print(f'| {operation} |', ' | '.join(map(format_figure, figures)), '|')
        print()
