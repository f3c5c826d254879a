"""What the scenarios of both sides share: their registry, worker processes and notes in files."""

import json
import os
import subprocess
import sys
import threading
import time
import traceback
from collections.abc import Callable
from concurrent.futures import ThreadPoolExecutor
from itertools import pairwise
from pathlib import Path
from typing import Any, TypeVar

from cluster import ROOT, TIMEOUT, until

F = TypeVar("F", bound=Callable[..., object])

# The zone has no daylight saving time, and its 07:00 is on the previous day in UTC.
ZONE = "Asia/Tokyo"

# The scenarios mostly wait, but more of them would starve the worker processes on a small machine.
SCENARIOS_MAX = 8


class Scenarios(dict[str, Callable[[Any], object]]):
    def row(self, task: str) -> Callable[[F], F]:
        def register(scenario: F) -> F:
            self[task] = scenario
            return scenario

        return register

    def play(self, side: "Stage") -> dict[str, object]:
        """Runs the scenarios side by side, and returns the outcome or the traceback of each."""
        with ThreadPoolExecutor(SCENARIOS_MAX) as pool:
            futures = {task: pool.submit(scenario, side) for task, scenario in self.items()}
        return {
            task: traceback.format_exception(error) if (error := each.exception()) else each.result()
            for task, each in futures.items()
        }


def note(name: str, value: object = None) -> int:
    """Records a value from a worker process, and returns how many values the name has."""
    with Path(f"{name}.notes").open("a+") as file:
        file.write(json.dumps(value) + "\n")
        file.seek(0)
        return len(file.readlines())


def meet(count: int) -> int:
    """Returns the process ID once `count` calls are running."""
    note("meeting")
    until(lambda: len(Path("meeting.notes").read_text().split()) == count)
    return os.getpid()


def take_turn() -> None:
    note("turns", "start")
    time.sleep(0.3)
    note("turns", "end")


def send_mail_slowly(name: str) -> None:
    note(f"{name}-process", os.getpid())
    note(name, "started")
    time.sleep(TIMEOUT)
    note(name, "sent")


def crash_once(name: str) -> str:
    if note(name, "started") == 1:
        os._exit(1)
    return "done"


def compare_gaps(times: list[float], *minimums: float) -> list[bool]:
    """Checks only lower bounds, because a busy machine can delay any job."""
    gaps = (later - earlier for earlier, later in pairwise(times))
    return [gap > 0.9 * minimum for gap, minimum in zip(gaps, minimums, strict=True)]


def _exists(pid: int) -> bool:
    try:
        os.kill(pid, 0)
    except ProcessLookupError:
        return False
    return True


class Stage:
    def __init__(self, folder: Path) -> None:
        self.folder = folder
        paths = (str(ROOT / "packages/python" / each) for each in ("src", "tests"))
        self._environment = {**os.environ, "PYTHONPATH": os.pathsep.join(paths)}
        self._processes: dict[str, subprocess.Popen[bytes]] = {}
        self._lock = threading.Lock()

    def run(self, line: str) -> None:
        """Starts `python -m`, unless another scenario has started the same command."""
        with self._lock:
            if line not in self._processes:
                command = [sys.executable, "-m", *line.split()]
                self._processes[line] = subprocess.Popen(command, cwd=self.folder, env=self._environment)

    def call(self, function: Callable[[str], object], argument: str) -> None:
        """Runs a function in a process of its own."""
        code = f"import {function.__module__} as module; module.{function.__name__}({argument!r})"
        command = [sys.executable, "-c", code]
        subprocess.run(command, cwd=self.folder, env=self._environment, check=True, timeout=TIMEOUT)

    def read(self, name: str, count: int = 0) -> list[Any]:
        """Returns the notes of a name, once there are at least `count`."""
        path = self.folder / f"{name}.notes"
        path.touch()
        until(lambda: path.read_text().count("\n") >= count)
        return [json.loads(line) for line in path.read_text().splitlines()]

    def read_after_exit(self, name: str) -> list[Any]:
        """Returns the notes of `send_mail_slowly`, once its process has ended."""
        [pid] = self.read(f"{name}-process", 1)
        until(lambda: not _exists(pid))
        return self.read(name)

    def close(self) -> None:
        for process in self._processes.values():
            process.terminate()
        for process in self._processes.values():
            try:
                process.wait(TIMEOUT)
            finally:
                process.kill()
