import os
import re
import signal
import subprocess
import sys
import time
from collections.abc import Callable, Iterator
from concurrent.futures import Future
from contextlib import suppress
from functools import partial
from pathlib import Path
from typing import Any

import pytest
from cluster import ROOT, TIMEOUT, Cluster, until
from scenarios import run_selected

import rrmq
from rrmq._command import main
from rrmq._command.retirement import HANDOVER_SECONDS


class Command:
    def __init__(self, cluster: Cluster, topic: rrmq.Topic, folder: Path) -> None:
        self.cluster, self.topic, self.folder = cluster, topic, folder

    def start(self, target: str, *flags: str) -> None:
        paths = (str(ROOT / "packages/python" / each) for each in ("src", "tests"))
        arguments = [target, *flags, ",".join(self.cluster.urls), self.topic.name]
        self.process = subprocess.Popen(
            [sys.executable, "-m", "rrmq", *arguments],
            cwd=self.folder,
            env={**os.environ, "PYTHONPATH": os.pathsep.join([*paths, str(self.folder)])},
            stderr=subprocess.PIPE,
            text=True,
            start_new_session=True,
        )

    def begin_job(self, body: str, max_failures: int = 1) -> str:
        id = self.topic.publish(body, max_failures=max_failures).id
        until((self.folder / f"{body}.started").exists)
        return id

    def finish(self, code: int) -> str:
        """Returns the log, which ends when the last child and its subprocesses have exited."""
        log = self.process.communicate(timeout=TIMEOUT)[1]
        assert self.process.returncode == code, log
        return log

    def wait_for(self, id: str, state: str) -> Any:
        return self.cluster.wait_for_state(self.topic.name, id, state)


def fails_only_the_culprit(command: Command, function: str, body: str) -> None:
    # The limit is longer than the lease, which a frozen process cannot extend.
    command.cluster.api("PATCH", f"topics/{command.topic.name}", leaseMs=3000)
    command.start(f"command_app:{function}", "--hard-timeout", "3.5")
    # A frozen process keeps an older job from finishing, so that job reaches the limit first.
    ids = {each: command.begin_job(each) for each in sorted([body, "innocent"])}
    assert "hard timeout of 3.5 s" in str(command.wait_for(ids[body], "dead")["history"])
    assert command.wait_for(ids["innocent"], "completed")["failures"] == 0
    command.process.terminate()
    assert re.search(f"Job {ids[body]} in .* The job becomes a dead letter", command.finish(0))


def does_not_count_waiting(command: Command) -> None:
    command.start("command_app:start", "--hard-timeout", "2")
    assert command.wait_for(command.begin_job("wait"), "completed")["failures"] == 0
    command.process.terminate()
    assert "hard timeout" not in command.finish(0)


def covers_the_hooks(command: Command) -> None:
    command.start("command_app:start_with_hooks", "--hard-timeout", "2")
    id = command.begin_job("quick")
    assert any(f"Job {id} in" in line for line in command.process.stderr or ())
    assert command.wait_for(id, "completed")["deliveries"] == 1
    command.begin_job("hang")
    dead = command.folder / "dead"
    assert "hard timeout of 2 s" in until(lambda: dead.read_text() if dead.exists() else None)
    command.process.terminate()
    command.finish(0)


def replaces_processes(command: Command) -> None:
    command.cluster.api("PATCH", f"topics/{command.topic.name}", leaseMs=1000)
    command.start("command_app:start", "--max-jobs", "1")
    pids = {command.topic.publish_and_wait(body, timeout=TIMEOUT) for body in ("crash", "quick")}
    assert len(pids) == 2
    command.process.terminate()
    assert "exited with code 3, and will be replaced in 0.5 s" in command.finish(0)


def finishes_the_steps_of_its_last_job(command: Command) -> None:
    command.start("command_app:start", "--max-jobs", "1")
    pids = {command.topic.publish_and_wait(body, timeout=TIMEOUT) for body in ("step", "quick")}
    assert len(pids) == 2
    command.process.terminate()
    command.finish(0)


def hands_over_idle_slots(command: Command) -> None:
    command.start("command_app:start_impatient", "--max-jobs", "1")
    first = command.begin_job("gated-step")
    command.topic.publish_and_wait("quick", timeout=TIMEOUT)
    second = command.begin_job("gated")
    # Two old processes now use both slots, so a third process must not start this job.
    command.topic.publish("gated-third")
    # The second process needs no replacement, and would have asked for one by now.
    time.sleep(2 * HANDOVER_SECONDS)
    assert not (command.folder / "gated-third.started").exists()
    (command.folder / "gate").touch()
    until((command.folder / "gated-third.started").exists)
    assert [command.wait_for(id, "completed")["deliveries"] for id in (first, second)] == [1, 1]
    command.process.terminate()
    assert command.finish(0).count("is being replaced while") == 1


def outlasts_an_exclusive_predecessor(command: Command) -> None:
    command.start("command_app:start_exclusive", "--max-jobs", "1")
    id = command.begin_job("gated")
    assert any("will be replaced in" in line for line in command.process.stderr or ())
    (command.folder / "gate").touch()
    assert command.topic.publish_and_wait("quick", timeout=TIMEOUT) != command.topic.wait_for(id)
    command.process.terminate()
    command.finish(0)


def ends_subprocesses(command: Command, victims: str, *flags: str) -> None:
    command.start("command_app:start", *flags)
    command.begin_job("parent")
    detached = command.folder / "detached.started"
    detached_pid = int(until(lambda: detached.read_text() if detached.exists() else None))
    if "supervisor" in victims:
        command.process.kill()
    if "child" in victims:
        os.kill(int((command.folder / "parent.started").read_text()), signal.SIGKILL)
    elif "--hard-timeout" not in flags:
        (command.folder / "gate").touch()
    if "supervisor" not in victims:
        assert any("replaced" in line for line in command.process.stderr or ())
        command.process.terminate()
    command.finish(-signal.SIGKILL if "supervisor" in victims else 0)
    # This fails if the process with its own session has ended too.
    os.kill(detached_pid, signal.SIGKILL)


def stops_gracefully(command: Command, number: int, code: int, function: str = "start") -> None:
    command.start(f"command_app:{function}", "--processes", "2")
    id = command.begin_job("gated")
    os.killpg(command.process.pid, number)
    if number != signal.SIGKILL:
        # A service manager signals every process.
        os.kill(int(until((command.folder / "gated.started").read_text)), number)
    lines = iter(command.process.stderr or ())
    next(line for line in lines if "finishing its jobs" in line or "supervisor has gone" in line)
    (command.folder / "gate").touch()
    command.finish(code)
    assert command.wait_for(id, "completed")["deliveries"] == 1


def hurries_after_a_second_signal(command: Command) -> None:
    command.start("command_app:start")
    id = command.begin_job("hang")
    command.process.send_signal(signal.SIGINT)
    command.process.terminate()
    command.finish(0)
    assert command.wait_for(id, "ready")["failures"] == 0


def fails_to_start(command: Command, target: str, text: str) -> None:
    command.start(target)
    assert text in command.finish(1)


SCENARIOS: dict[str, Callable[[Command], None]] = {
    "ends a hung on_completed, and calls on_dead after a kill": covers_the_hooks,
    "blames the handler that holds the GIL": partial(fails_only_the_culprit, function="start", body="spin"),
    "blames the handler that blocks the loop": partial(
        fails_only_the_culprit, function="start_async", body="spin"
    ),
    "blames the handler that hangs": partial(fails_only_the_culprit, function="start", body="hang"),
    "does not count durable waits": does_not_count_waiting,
    "replaces crashed and used processes": replaces_processes,
    "finishes the steps of its last job": finishes_the_steps_of_its_last_job,
    "gives idle slots to a replacement during a long job": hands_over_idle_slots,
    "outlasts a predecessor that holds a resource": outlasts_an_exclusive_predecessor,
    "ends the subprocesses of a used process": lambda it: ends_subprocesses(it, "", "--max-jobs", "1"),
    "ends subprocesses at the hard timeout": lambda it: ends_subprocesses(it, "", "--hard-timeout", "2"),
    "ends the subprocesses of a killed child": partial(ends_subprocesses, victims="child"),
    "ends subprocesses without a supervisor": partial(ends_subprocesses, victims="supervisor"),
    "ends subprocesses after both are killed": partial(ends_subprocesses, victims="supervisor and child"),
    "finishes its jobs after SIGTERM": partial(stops_gracefully, number=signal.SIGTERM, code=0),
    "leaves no child after SIGKILL": partial(stops_gracefully, number=signal.SIGKILL, code=-signal.SIGKILL),
    "ends an unfinished setup after SIGTERM": lambda it: stops_gracefully(
        it, signal.SIGTERM, 0, "start_and_hang"
    ),
    "ends an unfinished setup after SIGKILL": lambda it: stops_gracefully(
        it, signal.SIGKILL, -signal.SIGKILL, "start_and_hang"
    ),
    "releases its jobs after a second signal": hurries_after_a_second_signal,
    "refuses gevent": partial(fails_to_start, target="command_app:start_patched", text="gevent has patched"),
    "reports a missing module": partial(
        fails_to_start, target="absent:start", text="No module named 'absent'"
    ),
    "reports a missing topic": partial(
        fails_to_start, target="command_app:start_missing", text="'missing' has stopped"
    ),
    "reports a missing worker": partial(
        fails_to_start, target="command_app:forget_to_return", text="must return a worker"
    ),
}


@pytest.fixture(scope="module")
def outcomes(
    request: pytest.FixtureRequest, cluster: Cluster, tmp_path_factory: pytest.TempPathFactory
) -> Iterator[dict[str, Future[None]]]:
    def play(scenario: Callable[[Command], None], folder: Path) -> None:
        with rrmq.connect(cluster.urls) as client:
            command = Command(cluster, client.topic(cluster.create_topic()), folder)
            try:
                scenario(command)
            except BaseException:
                command.process.kill()
                for pid in (pid for file in folder.glob("*.started") for pid in file.read_text().split()):
                    with suppress(ProcessLookupError):
                        os.kill(int(pid), signal.SIGKILL)
                raise

    plays = {
        name: partial(play, each, tmp_path_factory.mktemp("command")) for name, each in SCENARIOS.items()
    }
    with run_selected(request, plays) as futures:
        yield futures


@pytest.mark.parametrize("name", SCENARIOS)
def test_the_command(outcomes: dict[str, Future[None]], name: str) -> None:
    outcomes[name].result()


@pytest.mark.parametrize(
    "line",
    [
        *("app:", "app.py", "app.py:start", "a:b --processes 0", "a:b --hard-timeout nan"),
        *(f"a:b --kill-after={each}" for each in ("0", "-1", "inf", "5s", "")),
    ],
)
def test_the_command_refuses_bad_arguments(line: str, capsys: pytest.CaptureFixture[str]) -> None:
    with pytest.raises(SystemExit, match="2"):
        main(line.split())
    assert "expected a" in capsys.readouterr().err
