"""A handler's process pool works with the start method "forkserver", which is the default of Python 3.14."""

import os
import subprocess
import sys
from collections.abc import Iterator
from contextlib import contextmanager
from pathlib import Path

import pytest
from cluster import ROOT, TIMEOUT, Cluster

import rrmq

JOBS = """
import multiprocessing, os, rrmq
from concurrent.futures import ProcessPoolExecutor

topic = rrmq.connect(os.environ["RRMQ_URL"]).topic(os.environ["TOPIC"])

def square(number):
    return number**2

def handle(job):
    with ProcessPoolExecutor(1, multiprocessing.get_context(job.body)) as pool:
        return list(pool.map(square, [2, 3]))

def start():
    return topic.start(handle)
"""
SETTINGS = """
import os
INSTALLED_APPS = ["django.contrib.contenttypes", "rrmq.django"]
RRMQ = {"URLS": os.environ["RRMQ_URL"]}
"""


@contextmanager
def run(code: str, line: str, cluster: Cluster, topic: rrmq.Topic, folder: Path) -> Iterator[None]:
    (folder / "jobs.py").write_text(code)
    (folder / "settings.py").write_text(SETTINGS)
    variables = {"RRMQ_URL": ",".join(cluster.urls), "TOPIC": topic.name}
    environment = {**os.environ, **variables, "PYTHONPATH": str(ROOT / "packages/python/src")}
    with subprocess.Popen([sys.executable, *line.split()], cwd=folder, env=environment) as worker:
        try:
            yield
        finally:
            worker.terminate()
    assert worker.returncode == 0


@pytest.mark.parametrize(
    ("code", "line"),
    [
        (JOBS + 'if __name__ == "__main__": topic.consume(handle)', "jobs.py"),
        (
            JOBS + "from django.contrib.contenttypes.models import ContentType",
            "-m django rrmq_worker jobs:start --settings settings",
        ),
    ],
    ids=["script", "django"],
)
def test_a_pool_works(
    code: str,
    line: str,
    cluster: Cluster,
    target: rrmq.Topic,
    tmp_path: Path,
    capfd: pytest.CaptureFixture[str],
) -> None:
    with run(code, line, cluster, target, tmp_path):
        for method in ("forkserver", "spawn"):
            assert target.publish_and_wait(method, timeout=TIMEOUT) == [4, 9]
    assert "RuntimeWarning" not in capfd.readouterr().err


def test_a_script_without_a_main_guard_gets_an_error(
    cluster: Cluster, target: rrmq.Topic, tmp_path: Path, capfd: pytest.CaptureFixture[str]
) -> None:
    with (
        run(JOBS + "topic.consume(handle)", "jobs.py", cluster, target, tmp_path),
        pytest.raises(rrmq.JobFailed),
    ):
        target.publish_and_wait("forkserver", timeout=TIMEOUT)
    assert "Move the code that starts your workers" in capfd.readouterr().err
