"""Reads the CPU time of a running process."""
import contextlib
import ctypes
import os
import time
from pathlib import Path

from bench_cluster import BenchmarkError


class CpuClock:
    """The CPU time of a process and its exited children, without the JVM's compiler threads.

    Compilation ends eventually, and during a short measurement it mostly serves the preceding operations.
    """

    def __init__(self, pid: int) -> None:
        self.directory = Path(f'/proc/{pid}')
        # The times in the stat file have a resolution of 10 ms, which is too coarse for a single request.
        self.clock = ctypes.c_int()
        if error := ctypes.CDLL(None).clock_getcpuclockid(pid, ctypes.byref(self.clock)):
            raise BenchmarkError(f'failed to open the CPU clock of process {pid}: {os.strerror(error)}')
        self.other_threads: set[str] = set()
        # The JVM starts and stops compiler threads on demand, so an exited thread keeps its entry.
        self.compiler_seconds: dict[str, float] = {}

    def seconds(self) -> float:
        try:
            stat = (self.directory / 'stat').read_text().rpartition(')')[2].split()
            children = (int(stat[13]) + int(stat[14])) / os.sysconf('SC_CLK_TCK')
            self.read_compiler_threads()
            return time.clock_gettime(self.clock.value) + children - sum(self.compiler_seconds.values())
        except OSError as error:
            raise BenchmarkError(f'failed to read the CPU time of process {self.directory.name}: {error}') from error

    def read_compiler_threads(self) -> None:
        for thread in set(os.listdir(self.directory / 'task')) - self.other_threads:
            task = self.directory / 'task' / thread
            with contextlib.suppress(FileNotFoundError, ProcessLookupError):
                if (task / 'comm').read_text().startswith(('C1 Compiler', 'C2 Compiler')):
                    self.compiler_seconds[thread] = int((task / 'schedstat').read_text().split()[0]) / 1e9
                else:
                    self.other_threads.add(thread)
