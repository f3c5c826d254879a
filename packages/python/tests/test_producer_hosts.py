import os
import subprocess
import sys
from collections.abc import Iterator
from pathlib import Path

import pytest
from cluster import TIMEOUT, Cluster

FOLDER = Path(__file__).parent
# The number of messages that each program publishes.
PROGRAMS = {
    "gevent_before_import": 111,
    "gevent_after_use": 112,
    "gevent_without_threads": 112,
    "gevent_beside_a_loop": 7,
    "gevent_like_grequests": 8,
    "no_thread": 4,
    "after_main_thread": 5,
    "at_exit": 4,
    "several_loops_and_exit": 3,
    "fork_during_requests": 5,
}
Started = dict[str, tuple[str, subprocess.Popen[str]]]


@pytest.fixture(scope="module")
def started(cluster: Cluster) -> Iterator[Started]:
    # A host name needs a lookup, which asyncio runs in an executor.
    urls = ",".join(cluster.urls).replace("127.0.0.1", "localhost")
    env = {**os.environ, "PYTHONPATH": str(FOLDER.parent / "src")}
    started: Started = {}
    for name in PROGRAMS:
        topic = cluster.create_topic()
        command = [sys.executable, "-Wignore", str(FOLDER / "producer_hosts.py"), name, urls, topic]
        started[name] = topic, subprocess.Popen(command, env=env, stderr=subprocess.PIPE, text=True)
    yield started
    for _, process in started.values():
        process.kill()
        process.wait()


@pytest.mark.parametrize("name", PROGRAMS)
def test_a_producer_works_in_any_process(cluster: Cluster, started: Started, name: str) -> None:
    topic, process = started[name]
    assert (process.communicate(timeout=TIMEOUT)[1], process.returncode) == ("", 0)
    assert cluster.stats(topic)["published"] == PROGRAMS[name]
