"""Runs the Python snippets of the guides that show both SDKs side by side."""

import os
import re
import subprocess
import sys
from collections.abc import Iterator
from datetime import timedelta
from typing import Any

import pytest
from cluster import ROOT, TIMEOUT, Cluster, start_cluster, until

import rrmq
from rrmq.testing import run_handler

# These guides have tests of their own, or show only fragments.
TESTED_ELSEWHERE = {
    "agents",
    "django",
    "migrating-from-celery",
    "other-languages",
    "python",
    "python-tasks",
    "python-testing",
    "python-workers",
    "sqs",
}

PAGES = {
    page.stem: snippets
    for page in sorted((ROOT / "docs/guides").glob("*.md"))
    if page.stem not in TESTED_ELSEWHERE
    and (snippets := re.findall(r"^```python\n(.*?)^```$", page.read_text(), re.S | re.M))
}

# Reports when a snippet is inside `consume`, which is when the SDK handles SIGTERM.
ANNOUNCE_WORKER = """
import signal, threading, time

def announce():
    while signal.getsignal(signal.SIGTERM) == signal.SIG_DFL:
        time.sleep(0.01)
    open({path!r}, "w").close()

threading.Thread(target=announce, daemon=True).start()
"""


@pytest.fixture(scope="module")
def cluster(tmp_path_factory: pytest.TempPathFactory) -> Iterator[Cluster]:
    """Has its own topics, because these guides reuse names from the Python guide."""
    with start_cluster(tmp_path_factory.mktemp("cluster")) as cluster:
        yield cluster


def drain(cluster: Cluster, topic: str) -> None:
    until(lambda: not any(map(cluster.stats(topic).get, ("ready", "leased", "delayed"))))


def run_snippet(cluster: Cluster, snippet: str) -> str:
    marker = cluster.folder / "consuming"
    marker.unlink(missing_ok=True)
    prelude = f"import rrmq\nclient = rrmq.connect({cluster.urls})\n"
    code = ANNOUNCE_WORKER.format(path=str(marker)) + prelude + snippet + "\nclient.close()"
    environment = {**os.environ, "PYTHONPATH": str(ROOT / "packages/python/src")}
    program = subprocess.Popen(
        [sys.executable, "-c", code], env=environment, stdout=subprocess.PIPE, text=True
    )
    try:
        if re.search(r"\.consume(_batch)?\(", snippet):
            [topic] = re.findall(r'\.topic\("(.+?)"\)', snippet)
            until(lambda: marker.exists() or program.poll() is not None)
            drain(cluster, topic)
            if "on_dead" in snippet:
                drain(cluster, f"{topic}.dead")
            program.terminate()
        output, _ = program.communicate(timeout=TIMEOUT)
    finally:
        program.kill()
    assert program.returncode == 0, snippet
    return output


@pytest.mark.parametrize("page", PAGES)
def test_the_snippets_print_what_they_claim(cluster: Cluster, page: str) -> None:
    # The first snippet of the workers guide is the prelude itself, with the ports of a local cluster.
    for snippet in (each for each in PAGES[page] if "rrmq.connect(" not in each):
        output = run_snippet(cluster, snippet)
        if claims := re.findall(r"# Prints (.*)", snippet):
            assert output.splitlines() == claims


def load_durable_handler(name: str, **helpers: object) -> Any:
    page = (ROOT / "docs/guides/durable-steps.md").read_text()
    [source] = re.findall(rf"^def {name}\(.*?(?=\n\n\n|^```)", page, re.S | re.M)
    scope = {"rrmq": rrmq, "timedelta": timedelta, **helpers}
    exec(source, scope)
    return scope[name]


@pytest.mark.parametrize(("signals", "result"), [({"approved": True}, 2), ({}, "expired")])
def test_the_document_example_waits_for_an_approval(signals: dict[str, object], result: object) -> None:
    process = load_durable_handler("process", split=str.split, ocr="ocr", archive=len)
    outcome = run_handler(process, {"file": "a b"}, signals=signals, children={"ocr": "text"})
    assert outcome.result == result


def test_the_order_example_refunds_after_the_last_retry() -> None:
    calls: list[str] = []

    def ship(key: str) -> None:
        calls.append(key)
        raise ConnectionError("The carrier is down.")

    fulfill = load_durable_handler("fulfill", charge=calls.append, ship=ship, refund=calls.append)
    assert run_handler(fulfill, max_failures=3).state == "dead"
    assert [calls.index(key) for key in calls] == [0, 1, 1, 1, 4]


def test_the_guard_example_continues_a_job_that_retries_the_removed_step(
    cluster: Cluster, topic: rrmq.Topic
) -> None:
    def old(job: rrmq.Job) -> None:
        job.step("reserve", str)
        job.step("notify", postpone)

    def postpone() -> None:
        raise rrmq.RetryLater(1)

    with topic.start(old, idle=0):
        id = topic.publish(1).id
        cluster.wait_for_state(topic.name, id, "waiting")
    calls: list[object] = []
    with topic.start(load_durable_handler("prepare", reserve=str, check=str, notify=calls.append)):
        until(lambda: calls)
    assert [each["name"] for each in topic.steps(id)][:2] == ["reserve", "notify"]


def test_the_main_guides_show_python() -> None:
    assert {"workers", "jobs", "durable-steps", "retries-and-dead-letters", "schedules"} <= set(PAGES)
