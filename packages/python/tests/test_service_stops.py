"""What the worker command does when a service manager signals all of its processes."""

import os
import re
import shutil
import signal
import subprocess
import sys
from collections.abc import Callable, Iterator
from concurrent.futures import Future
from contextlib import suppress
from functools import partial
from importlib.util import find_spec
from pathlib import Path

import pytest
from cluster import ROOT, Cluster, until
from processes import is_alive
from test_kill_after import ENDLESS_SECONDS, Story, play_stories

import rrmq

pytestmark = pytest.mark.skipif(sys.platform != "linux", reason="Only Linux lists a process's descendants.")

PYTHON_PATH = os.pathsep.join(str(ROOT / "packages/python" / each) for each in ("src", "tests"))


def list_tree(root: int) -> list[int]:
    """Returns a process and its descendants, each after its parent."""
    parents = {}
    for path in Path("/proc").glob("[0-9]*/stat"):
        with suppress(OSError):
            parents[int(path.parent.name)] = int(path.read_text().rpartition(")")[2].split()[1])
    tree = [root]
    for pid in tree:
        tree += (each for each, parent in parents.items() if parent == pid)
    return tree


def signal_all(story: Story, number: int = signal.SIGTERM) -> None:
    for pid in list_tree(story.process.pid):
        with suppress(ProcessLookupError):
            os.kill(pid, number)


def signal_subprocess_first(story: Story) -> None:
    [pid], [worker] = story.list_starts("subprocess"), story.list_starts("handler")
    os.kill(pid, signal.SIGTERM)
    until(lambda: not is_alive(pid))
    os.kill(worker, signal.SIGTERM)
    story.process.terminate()


def signal_group(story: Story) -> None:
    os.killpg(story.list_starts("handler")[0], signal.SIGINT)
    story.process.terminate()


def begin(story: Story, function: str, body: str) -> list[str]:
    settings = {"maxFailures": 1, "maxCrashes": 3, "leaseMs": ENDLESS_SECONDS * 1000}
    story.cluster.api("PATCH", f"topics/{story.topic.name}", **settings)
    key = "key" if function == "start_key_batches" else None
    receipts = story.topic.publish_many([body] * (2 if "batches" in function else 1), key=key)
    story.start(f"service_app:{function}")
    story.list_starts("subprocess", 1)
    return [each.id for each in receipts]


def counts_a_crash(
    story: Story, function: str, body: str, stop: Callable[[Story], None] = signal_all
) -> None:
    ids = begin(story, function, body)
    stop(story)
    assert "counts as a crash" in story.finish(0)
    (story.folder / "gate").touch()
    story.start(f"service_app:{function}")
    jobs = [story.wait_for(each, "completed") for each in ids]
    assert [each["failures"] for each in jobs] == [0] * len(ids)
    # A recorded step resets the count.
    assert jobs[0]["deliveries"] == 2 and (body == "step" or jobs[0]["crashes"] == 1)
    story.end()
    assert story.list_starts("hook") == []


def counts_a_failure(story: Story, body: str, stop: Callable[[Story], None] | None) -> None:
    [id] = begin(story, "start", body)
    if stop:
        stop(story)
        story.wait_for_line("is finishing its jobs")
    (story.folder / "error-gate").touch()
    dead = story.wait_for(id, "dead")
    assert dead["deliveries"] == 1 and "Error" in str(dead["history"])
    story.list_starts("hook", 1)
    assert "crash" not in (story.finish(0) if stop else story.end())


def excuses_the_wait_for_a_signal(story: Story, function: str) -> None:
    id = story.topic.publish("mirrors", max_failures=1).id
    story.start(f"service_app:{function}")
    assert story.wait_for(id, "completed")["deliveries"] == 1
    story.end()


SCENARIOS: dict[str, Callable[[Story], None]] = {
    **{
        f"counts a crash for {text}": partial(counts_a_crash, function=function, body=body)
        for text, function, body in (
            ("a subprocess", "start", "run"),
            ("a step", "start", "step"),
            ("a process pool", "start", "pool"),
            ("a rejection", "start", "reject"),
            ("a coroutine", "start_async", "run"),
            ("an async step", "start_async", "step"),
            ("a batch", "start_batches", "run"),
            ("a batch that nacks", "start_batches", "nack"),
            ("a batch by key", "start_key_batches", "run"),
        )
    },
    **{
        f"counts a crash if the subprocess of {text} dies first": partial(
            counts_a_crash, function="start", body=body, stop=signal_subprocess_first
        )
        for text, body in (("a handler", "run"), ("a step", "step"))
    },
    "counts a crash after SIGINT to the group of a pool": partial(
        counts_a_crash, function="start", body="pool", stop=signal_group
    ),
    "counts the failure of a subprocess without a stop": partial(counts_a_failure, body="run", stop=None),
    "counts the failure of a step without a stop": partial(counts_a_failure, body="step", stop=None),
    "counts a failure after a signal to the command alone": partial(
        counts_a_failure, body="run", stop=lambda story: story.process.terminate()
    ),
    "does not count the wait for a signal toward the timeout": partial(
        excuses_the_wait_for_a_signal, function="start_timed"
    ),
    "completes a job whose steps wait for a signal together": partial(
        excuses_the_wait_for_a_signal, function="start_parallel"
    ),
    "counts a failure after Ctrl-C": partial(
        counts_a_failure, body="run", stop=lambda story: os.killpg(story.process.pid, signal.SIGINT)
    ),
    "counts a failure if the subprocess had ended earlier": partial(
        counts_a_failure, body="alone", stop=signal_all
    ),
}


@pytest.fixture(scope="module")
def outcomes(
    request: pytest.FixtureRequest, cluster: Cluster, tmp_path_factory: pytest.TempPathFactory
) -> Iterator[dict[str, Future[None]]]:
    yield from play_stories(request, cluster, tmp_path_factory, SCENARIOS)


@pytest.mark.parametrize("name", SCENARIOS)
def test_the_command(outcomes: dict[str, Future[None]], name: str) -> None:
    outcomes[name].result()


DJANGO_SETTINGS = """
SECRET_KEY = "secret"
INSTALLED_APPS = ["rrmq.django", "videos"]
RRMQ = {{"URLS": {urls!r}}}
TASKS = {{"default": {{"BACKEND": "rrmq.django.tasks.Backend", "QUEUES": [{queue!r}]}}}}
"""
DJANGO_TASKS = """
from django.dispatch import receiver
from django.tasks import task
from django.tasks.signals import task_finished
import service_app

@task(queue_name={queue!r})
def convert():
    service_app.convert()

@receiver(task_finished)
def note_status(task_result, **_):
    service_app.note(task_result.status)
"""


@pytest.mark.skipif(find_spec("django.tasks") is None, reason="Tasks need Django 6.")
def test_a_django_task_does_not_finish_with_a_crash(
    cluster: Cluster, topic: rrmq.Topic, tmp_path: Path
) -> None:
    story = Story(cluster, topic, tmp_path)
    cluster.api("PATCH", f"topics/{topic.name}", maxFailures=1, maxCrashes=3)
    (tmp_path / "settings.py").write_text(DJANGO_SETTINGS.format(urls=cluster.urls, queue=topic.name))
    (tmp_path / "videos").mkdir()
    (tmp_path / "videos/tasks.py").write_text(DJANGO_TASKS.format(queue=topic.name))
    environment = {**os.environ, "PYTHONPATH": PYTHON_PATH, "DJANGO_SETTINGS_MODULE": "settings"}
    code = "import django; django.setup(); from videos.tasks import convert; convert.enqueue()"
    subprocess.run([sys.executable, "-c", code], cwd=tmp_path, env=environment, check=True)
    command = [sys.executable, "-m", "django", "rrmq_worker"]
    for is_first in (True, False):
        with subprocess.Popen(command, cwd=tmp_path, env=environment, text=True) as story.process:
            try:
                story.list_starts("subprocess" if is_first else "SUCCESSFUL", 1)
            finally:
                signal_all(story)
        (tmp_path / "gate").touch()
    assert story.list_starts("FAILED") == []


@pytest.fixture
def unit(tmp_path: Path) -> Path:
    """Installs the guide's unit and an application in a temporary folder."""
    [text] = re.findall(r"```ini\n(.*?)```", (ROOT / "docs/guides/python-workers.md").read_text(), re.S)
    program = tmp_path / ".venv/bin/rrmq-worker"
    program.parent.mkdir(parents=True)
    program.write_text(f'#!/bin/sh\nPYTHONPATH="{PYTHON_PATH}" exec "{sys.executable}" -m rrmq "$@"\n')
    program.chmod(0o755)
    path = tmp_path / "rrmq-worker.service"
    path.write_text(text.replace("/srv/shop", str(tmp_path)))
    return path


@pytest.mark.skipif(shutil.which("systemd-analyze") is None, reason="The test needs systemd.")
def test_systemd_accepts_the_unit(unit: Path) -> None:
    checked = subprocess.run(["systemd-analyze", "verify", unit], capture_output=True, text=True)
    # An unknown setting or value causes only a warning.
    assert checked.returncode == 0 and unit.name not in checked.stderr, checked.stderr


def test_the_unit_lets_a_subprocess_finish(cluster: Cluster, topic: rrmq.Topic, unit: Path) -> None:
    settings = dict(re.findall(r"^(\w+)=(.*)$", unit.read_text(), re.M))
    story = Story(cluster, topic, Path(settings["WorkingDirectory"]))
    call = f"service_app.start({','.join(cluster.urls)!r}, {topic.name!r})"
    (story.folder / "tasks.py").write_text(f"import service_app\nstart = lambda: {call}")
    id = topic.publish("run", max_failures=1).id
    command = settings["ExecStart"].replace("app.tasks", "tasks:start").split()
    story.process = subprocess.Popen(command, cwd=story.folder, stderr=subprocess.PIPE, text=True)
    try:
        story.list_starts("subprocess", 1)
        story.process.terminate() if settings["KillMode"] == "mixed" else signal_all(story)
        story.wait_for_line("is finishing its jobs")
        (story.folder / "gate").touch()
        story.finish(0)
    finally:
        story.abort()
    assert story.wait_for(id, "completed")["deliveries"] == 1
