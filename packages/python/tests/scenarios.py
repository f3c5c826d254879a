"""Runs slow scenarios side by side, and reports each as a test of its own."""

import os
from collections.abc import Callable, Iterator, Mapping
from concurrent.futures import Future, ThreadPoolExecutor
from contextlib import contextmanager

import pytest

# More processes than this would starve each other on two cores. A parallel run has several such files open.
SCENARIOS_MAX = 2 if "PYTEST_XDIST_WORKER" in os.environ else 5


@contextmanager
def run_selected(
    request: pytest.FixtureRequest, scenarios: Mapping[str, Callable[[], None]]
) -> Iterator[dict[str, Future[None]]]:
    """Starts the scenarios whose names are the parameters of this module's selected tests."""
    ids = [item.nodeid for item in request.session.items if item.path == request.path]
    with ThreadPoolExecutor(SCENARIOS_MAX) as pool:
        names = [name for name in scenarios if any(each.endswith(f"[{name}]") for each in ids)]
        yield {name: pool.submit(scenarios[name]) for name in names}
