"""Runs each row of the migration guide on real Celery with Redis and on RRMQ, and expects one outcome."""

import inspect
import multiprocessing
import re
import subprocess
import sys
from collections.abc import Callable
from contextlib import closing
from pathlib import Path

import pytest
from cluster import ROOT, TIMEOUT, Cluster
from migrating import on_celery, on_rrmq
from migrating.stage import Stage

import rrmq

GUIDE = (ROOT / "docs/guides/migrating-from-celery.md").read_text()
ROWS = {
    task.strip(): cells
    for task, *cells in re.findall(r"^\| (?!Task +\||-)(.+?)\|(.+?)\|(.+?)\|$", GUIDE, re.M)
}
WORKER, PRODUCER, WORKFLOW = re.findall(r"```python\n(.*?)```", GUIDE, re.S)

# `None` means that the outcome depends on the date, so that Celery's outcome is the expected one.
EXPECTED: dict[str, object] = {
    "Run a task": ["hello"],
    "Wait for a result": 5,
    "Use another queue": (["default"], False),
    "Delay a task": [[True], [True]],
    "Skip a task that is late": [600],
    "Cancel a waiting task": ["kept"],
    "Cancel a running task": ["started"],
    "Prioritize a task": [None, 3, 6, 9],
    "Attach metadata": "acme",
    "Use your own ID": ["order-7", "order-7"],
    "Report progress": {"percent": 50},
    "Run a task in a unit test": 5,
    "Fail without a retry": ("failed", 1),
    "Retry every exception": ("failed", [True, True]),
    "Retry with exponential backoff": ("failed", [True, True]),
    "Retry some exceptions": [("failed", 4), ("failed", 1)],
    "Retry only on request": [("failed", 3), ("failed", 1)],
    "Fail after a crash": ("failed", ["started"]),
    "Run again after a crash": ("done", ["started", "started"]),
    "Stop a slow task": ("failed", ["started"]),
    "Stop a slow task and clean up": ("failed", ["started", "cleaned up"]),
    "Limit the rate": [True],
    "Run several processes": 2,
    "Share threads among queues": ["start", "end", "start", "end"],
    "Replace used processes": 3,
    "Initialize each process": True,
    "Run code around each task": ["before", "task", "after"],
    "React to failures": {"retried": 1, "final": 1},
    "Start a task after another": ["after a success"],
    "Run tasks in sequence": 15,
    "Run tasks in parallel": [1, 2, 3],
    "Combine parallel results": 6,
    "Handle a failed parallel task": "failed",
    "Count the completed tasks": 3,
    "Repeat at an interval": 2,
    "Repeat at a local time": {f"{day} 22:00" for day in ("Sun", "Mon", "Tue", "Wed", "Thu")},
    "Repeat on a month's first Saturday": None,
}


def list_words(scenario: Callable[..., object]) -> set[str]:
    """Returns the words of a scenario, and of the tasks and functions that it mentions."""
    source = inspect.getsource(scenario)
    for name in set(re.findall(r"\w+", source)):
        found = scenario.__globals__.get(name)
        if inspect.isroutine(function := getattr(found, "run", found)) and function.__module__.startswith(
            "migrating"
        ):
            source += inspect.getsource(function)
    return set(re.findall(r"\w+", source))


def test_each_row_has_one_scenario_that_uses_its_names() -> None:
    assert list(ROWS) == list(EXPECTED) == list(on_celery.SCENARIOS) == list(on_rrmq.SCENARIOS)
    unused = [
        (task, name)
        for task, cells in ROWS.items()
        for cell, side in zip(cells, (on_celery, on_rrmq), strict=True)
        # This skips the objects before a dot, and short placeholders such as `n`.
        for name in re.findall(r"\b\w{4,}\b(?!\.)", " ".join(re.findall("`.+?`", cell)))
        if name not in list_words(side.SCENARIOS[task])
    ]
    assert unused == []


@pytest.fixture(scope="module")
def outcomes(
    cluster: Cluster, redis_url: str, tmp_path_factory: pytest.TempPathFactory
) -> dict[str, dict[str, object]]:
    # Celery's client gets its own process, because its results would keep reconnecting after Redis has gone.
    with multiprocessing.get_context("spawn").Pool(1) as pool:
        celery = pool.apply_async(on_celery.play, [tmp_path_factory.mktemp("celery"), redis_url])
        with closing(on_rrmq.RrmqSide(tmp_path_factory.mktemp("rrmq"), cluster)) as side:
            ours = on_rrmq.SCENARIOS.play(side)
        return {"celery": celery.get(5 * TIMEOUT), "rrmq": ours}


@pytest.mark.parametrize("task", EXPECTED)
def test_the_same_jobs_run(outcomes: dict[str, dict[str, object]], task: str) -> None:
    celery, ours = outcomes["celery"][task], outcomes["rrmq"][task]
    expected = celery if EXPECTED[task] is None else EXPECTED[task]
    assert expected
    assert {"celery": celery, "rrmq": ours} == {"celery": expected, "rrmq": expected}


def test_the_listed_differences_of_schedules_exist(
    cluster: Cluster, tmp_path: Path, monkeypatch: pytest.MonkeyPatch
) -> None:
    monkeypatch.delenv("TZ", raising=False)
    with closing(on_rrmq.RrmqSide(tmp_path, cluster)) as side:
        tasks = side.open("both")
        on_rrmq.declare_periodic(tasks, cron="0 7 1-7 * SAT")
        runs = side.list_runs(tasks)
    assert {each.hour for each in runs} == {7}
    assert any(each.day > 7 for each in runs) and any(f"{each:%a}" != "Sat" for each in runs)


def test_the_dramatiq_example_is_retried_twenty_times(cluster: Cluster, topic: rrmq.Topic) -> None:
    [code] = re.findall(r"```py\n(.*?)```", GUIDE, re.S)
    code = code.replace("http://127.0.0.1:7001", ",".join(cluster.urls)).replace('"emails"', repr(topic.name))
    program = f"""{code.replace(": ...", ": raise OSError")}
print(send_receipt.enqueue(42).id)
with rrmq.testing.eager(propagate=False) as calls:
    send_receipt.enqueue(42)
print(calls[0].outcome.runs)"""
    command = [sys.executable, "-c", f"import rrmq.testing\n{program}"]
    id, attempts = subprocess.check_output(
        command, cwd=ROOT / "packages/python/src", text=True, timeout=TIMEOUT
    ).split()
    assert attempts == "21"
    assert cluster.message(topic.name, id)["backoff"] == {
        "initialMs": 30_000,
        "maxMs": 604_800_000,
        "jitter": 0.5,
    }


def test_the_example_runs(cluster: Cluster, tmp_path: Path) -> None:
    module = WORKER.replace("http://127.0.0.1:7001", ",".join(cluster.urls)) + WORKFLOW
    (tmp_path / "jobs.py").write_text(module)
    run_workflow = "from jobs import add_up\nprint(tasks.wait_for(add_up.enqueue([1, 2, 3]).id))"
    (tmp_path / "rrmq").symlink_to(ROOT / "packages/python/src/rrmq")
    [line] = re.findall(r"`rrmq-worker (.*?)`", GUIDE)
    with closing(Stage(tmp_path)) as stage:
        stage.run(f"rrmq {line}")
        output = subprocess.check_output(
            [sys.executable, "-c", PRODUCER + run_workflow], cwd=tmp_path, text=True, timeout=TIMEOUT
        )
    assert output.splitlines() == [*re.findall(r"# Prints (.*)", PRODUCER), "112"]
