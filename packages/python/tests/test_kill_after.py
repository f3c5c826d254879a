"""The option `--kill-after` of the worker command, with real processes."""

import os
import signal
import sys
import threading
import time
from collections.abc import Callable, Iterator
from concurrent.futures import Future
from functools import partial
from itertools import takewhile
from pathlib import Path
from typing import Any

import pytest
from cluster import TIMEOUT, Cluster, until
from scenarios import run_selected
from test_command import Command

import rrmq

pytestmark = pytest.mark.skipif(sys.platform != "linux", reason="Only Linux lists a process's descendants.")

GRACE_SECONDS = 0.5
# A process that stalls for its whole grace period counts as frozen, and the log reports that differently.
LONG_GRACE_SECONDS = 3
# No test waits for the end of this grace period.
ENDLESS_SECONDS = 600


def count_reasons(job: Any, text: str) -> int:
    return sum(each["reason"].count(text) for each in job["history"])


class Story(Command):
    def __init__(self, cluster: Cluster, topic: rrmq.Topic, folder: Path) -> None:
        super().__init__(cluster, topic, folder)
        # A worker that gives up on a late response gets its jobs again, and the stories count deliveries.
        self.set_limit("RESPONSE_SECONDS", 10, "_transport.transport")

    def run(self, function: str, *flags: str, grace: float = GRACE_SECONDS) -> None:
        self.start(f"kill_after_app:{function}", "--kill-after", str(grace), *flags)

    def set_limit(self, limit: str, value: float, module: str = "_command.job_tracker") -> None:
        """Changes a constant of the SDK in every process of the command."""
        with (self.folder / "sitecustomize.py").open("a") as file:
            file.write(f"import rrmq.{module} as module\nmodule.{limit} = {value}\n")

    def list_starts(self, name: str, count: int = 0) -> list[int]:
        """Returns the process ID of each start, once there are at least `count`."""
        path = self.folder / f"{name}.started"
        path.touch()
        until(lambda: path.read_text().count("\n") >= count)
        return list(map(int, path.read_text().split()))

    def enqueue(self, task: str, *args: str, max_failures: int = 1) -> str:
        return self.topic.publish({"args": args, "kwargs": {}}, name=task, max_failures=max_failures).id

    def wait_for_line(self, text: str) -> None:
        assert any(text in line for line in self.process.stderr or ())

    def read_until(self, text: str) -> str:
        return "".join(takewhile(lambda line: text not in line, self.process.stderr or ()))

    def end(self) -> str:
        """Lets every surviving handler and subprocess finish, and checks that none had a side effect."""
        (self.folder / "gate").touch()
        self.process.terminate()
        log = self.finish(0)
        assert not (self.folder / "effect").exists(), log
        return log

    def abort(self) -> None:
        """Ends whatever a failed scenario has left running."""
        (self.folder / "gate").touch()
        for number in (signal.SIGCONT, signal.SIGINT, signal.SIGTERM):
            self.process.send_signal(number)

    def assert_survives(self, pid: int) -> None:
        """Checks that a process outlives its grace period. Only time can show that nothing happens."""
        time.sleep(3 * GRACE_SECONDS)
        os.kill(pid, 0)


def ends_a_canceled_job(story: Story, function: str, body: str, *flags: str, shells: int = 1) -> None:
    story.run(function, *flags)
    neighbor = story.begin_job("neighbor")
    id = story.begin_job(body)
    story.list_starts("shell", shells)
    story.topic.cancel(id)
    assert story.wait_for(neighbor, "completed")["failures"] == 0
    assert len(set(story.list_starts("neighbor"))) == 2
    log = story.end()
    assert f"Job {id} in {story.topic.name!r} was still running 0.5 s after it was canceled" in log
    assert log.count("was killed") == log.count("was interrupted") == 1
    assert f"Job {neighbor} in {story.topic.name!r} was interrupted" in log


def names_each_interrupted_job(story: Story, body: str, *flags: str) -> None:
    story.run("start_two_queues", *flags, grace=LONG_GRACE_SECONDS)
    story.wait_for_line("Consuming")
    with rrmq.connect(story.cluster.urls) as client:
        other = client.topic(f"{story.topic.name}-other")
        waiting = other.publish({"args": []}, name="wait").id
        until(lambda: other.steps(waiting))
        running = other.publish({"args": []}, name="sleep").id
        story.list_starts("sleep", 1)
        story.enqueue("slow", body)
        log = story.read_until("is being replaced")
    for id, name in ((waiting, "wait"), (running, "sleep")):
        assert log.count(f"{id} named {name!r} in {other.name!r}") == 1, log
    assert "It runs again" in log
    assert f"named 'slow' in {story.topic.name!r} was interrupted" not in log
    story.abort()
    story.finish(0)


def names_a_neighbor_at_the_hard_timeout(story: Story) -> None:
    receipts = story.topic.publish_many(["neighbor", "tidy"], max_failures=1)
    story.start("kill_after_app:start", "--hard-timeout", "3")
    log = story.read_until("is being replaced")
    assert [log.count(f"{each.id} in {story.topic.name!r}") for each in receipts] == [1, 1], log
    story.abort()
    story.finish(0)


def ends_each_attempt(story: Story, *flags: str) -> None:
    story.run("start_tasks", *flags, grace=LONG_GRACE_SECONDS)
    neighbor = story.enqueue("neighbor")
    story.list_starts("neighbor", 1)
    id = story.enqueue("slow", "convert", max_failures=3)
    for _ in range(3):
        story.wait_for_line(f"was still running {LONG_GRACE_SECONDS} s after it timed out")
    dead = story.wait_for(id, "dead")
    assert dead["failures"] == count_reasons(dead, "job timeout of 0.5 s") == 3
    assert len(set(story.list_starts("convert"))) >= 3
    (story.folder / "gate").touch()
    assert story.wait_for(neighbor, "completed")["failures"] == 0
    story.end()


def keeps_the_slot_until_the_kill(story: Story) -> None:
    # Without the option, the retry would take over the slot after one second.
    story.run("start_timed", grace=LONG_GRACE_SECONDS)
    id = story.begin_job("convert", max_failures=2)
    assert story.wait_for(id, "dead")["failures"] == 2
    assert len(set(story.list_starts("convert", 2))) == len(story.list_starts("convert")) == 2
    story.process.terminate()
    assert story.finish(0).count("after it timed out") == 2


def releases_prefetched_jobs(story: Story) -> None:
    id, *others = (each.id for each in story.topic.publish_many(["convert", "a", "b"], max_failures=1))
    story.cluster.api("PATCH", f"topics/{story.topic.name}", leaseMs=ENDLESS_SECONDS * 1000)
    story.run("start_prefetching")
    story.list_starts("shell", 1)
    story.wait_for(others[-1], "leased")
    story.topic.cancel(id)
    assert [story.wait_for(each, "completed")["failures"] for each in others] == [0, 0]
    story.end()


def spares_other_processes(story: Story) -> None:
    story.run("start_single", "--processes", "2")
    for _ in range(2):
        story.wait_for_line("Consuming")
    neighbor = story.begin_job("neighbor")
    story.topic.cancel(story.begin_job("convert"))
    story.wait_for_line("after it was canceled")
    story.end()
    assert story.wait_for(neighbor, "completed")["deliveries"] == 1


def counts_an_unreported_timeout(story: Story, function: str, task: str, body: str, failures: int) -> None:
    story.cluster.api("PATCH", f"topics/{story.topic.name}", leaseMs=ENDLESS_SECONDS * 1000)
    story.run(function)
    dead = story.wait_for(story.enqueue(task, body, max_failures=2), "dead")
    assert count_reasons(dead, "job timeout of 0.5 s") == dead["deliveries"] == failures
    story.process.terminate()
    story.finish(0)


def spares_a_handler_that_ends(story: Story, function: str, body: str) -> None:
    (story.folder / "gate").touch()
    story.run(function, grace=4)
    story.topic.cancel(story.begin_job(body))
    time.sleep(5)
    assert [story.topic.publish_and_wait("quick", timeout=TIMEOUT)] == story.list_starts(body, 1)
    assert "was killed" not in story.end()


def spares_a_lost_lease(story: Story) -> None:
    story.run("start")
    story.cluster.api("PATCH", f"topics/{story.topic.name}", leaseMs=1000)
    id = story.begin_job("tidy")
    [pid] = story.list_starts("tidy", 1)
    for each in (story.process.pid, pid):
        os.kill(each, signal.SIGSTOP)
    story.wait_for(id, "dead")
    for each in (pid, story.process.pid):
        os.kill(each, signal.SIGCONT)
    story.list_starts("interrupted", 1)
    story.assert_survives(pid)
    assert "was killed" not in story.end()


def limits_the_time_after_a_purge(story: Story) -> None:
    story.run("start_patient", grace=LONG_GRACE_SECONDS)
    story.begin_job("convert")
    story.cluster.api("POST", f"topics/{story.topic.name}/purge", state="leased")
    story.wait_for_line("after it timed out")
    story.end()


def ends_a_job_of_a_deleted_topic(story: Story) -> None:
    story.run("start")
    story.begin_job("convert")
    story.cluster.api("DELETE", f"topics/{story.topic.name}")
    story.wait_for_line("after it was canceled")
    (story.folder / "gate").touch()
    assert "The command stops" in story.finish(1)
    assert not (story.folder / "effect").exists()


def spares_a_suspended_handler(story: Story) -> None:
    story.run("start_evicting")
    story.begin_job("nap")
    story.assert_survives(*story.list_starts("unwound", 1))
    story.process.terminate()
    assert "was killed" not in story.finish(0)


def ends_a_handler_that_ignores_its_unwinding(story: Story) -> None:
    story.run("start_napping")
    id = story.begin_job("nap")
    until(lambda: story.cluster.api("GET", f"topics/{story.topic.name}/messages/{id}/steps")["steps"])
    story.topic.cancel(id)
    story.wait_for_line("after it was canceled")
    story.end()


def kills_during_a_stop(story: Story, number: int) -> None:
    story.run("start", grace=3)
    id = story.begin_job("many")
    story.list_starts("shell", 4)
    # A terminal signals the whole foreground group.
    os.killpg(story.process.pid, number)
    story.wait_for_line("finishing its jobs")
    story.topic.cancel(id)
    story.wait_for_line("after it was canceled")
    (story.folder / "gate").touch()
    assert "replaced" not in story.finish(0)
    assert not (story.folder / "effect").exists()


def lets_a_handler_clean_up_during_a_stop(story: Story) -> None:
    story.run("start", grace=ENDLESS_SECONDS)
    story.topic.cancel(story.begin_job("tidy"))
    [pid] = story.list_starts("interrupted", 1)
    story.process.terminate()
    story.assert_survives(pid)
    (story.folder / "gate").touch()
    assert "was killed" not in story.finish(0)
    assert story.list_starts("cleaned") == [pid]


def hurries_after_a_second_signal(story: Story) -> None:
    story.run("start", grace=ENDLESS_SECONDS)
    story.topic.cancel(story.begin_job("tidy"))
    story.list_starts("interrupted", 1)
    story.process.send_signal(signal.SIGINT)
    story.process.terminate()
    story.finish(0)


def counts_once_at_the_hard_timeout(story: Story) -> None:
    story.cluster.api("PATCH", f"topics/{story.topic.name}", backoff={"initialMs": 600_000, "maxMs": 600_000})
    story.run("start_timed", "--hard-timeout", "3", grace=ENDLESS_SECONDS)
    id = story.begin_job("convert", max_failures=2)
    story.wait_for_line("hard timeout")
    story.end()
    assert story.wait_for(id, "delayed")["failures"] == 1


def leaves_an_endless_freeze_to_the_lease(story: Story) -> None:
    story.cluster.api("PATCH", f"topics/{story.topic.name}", leaseMs=1000)
    story.set_limit("FROZEN_SECONDS_MAX", 2)
    story.run("start")
    story.wait_for(story.begin_job("freeze"), "dead")
    os.kill(story.list_starts("freeze", 1)[0], signal.SIGKILL)
    assert story.end().count("has been frozen for 2 s") == 1


def kills_without_the_cluster(story: Story) -> None:
    (story.folder / "cluster").mkdir()
    with Cluster(story.folder / "cluster") as cluster, rrmq.connect(cluster.urls) as client:
        until(cluster.find_leader)
        story.cluster, story.topic = cluster, client.topic(cluster.create_topic(leaseMs=3000))
        story.run("start_patient")
        id = story.begin_job("convert")
        for node in cluster.nodes:
            node.send_signal(signal.SIGSTOP)
        story.wait_for_line("was killed")
        story.wait_for_line("is being replaced")
        for node in cluster.nodes:
            node.send_signal(signal.SIGCONT)
        assert story.wait_for(id, "dead")["failures"] == 1
        story.topic.publish_and_wait("quick", timeout=TIMEOUT)
        story.end()


SCENARIOS: dict[str, Callable[[Story], None]] = {
    "ends a canceled handler and its subprocesses": lambda it: ends_a_canceled_job(
        it, "start", "many", shells=4
    ),
    "ends a canceled step": lambda it: ends_a_canceled_job(it, "start", "step"),
    "ends a canceled handler that blocks its loop": lambda it: ends_a_canceled_job(
        it, "start_async", "convert"
    ),
    "ends a canceled handler before the hard timeout": lambda it: ends_a_canceled_job(
        it, "start", "convert", "--hard-timeout", str(ENDLESS_SECONDS)
    ),
    "ends a canceled handler that ignores its unwinding": ends_a_handler_that_ignores_its_unwinding,
    "ends each of three timed-out attempts": ends_each_attempt,
    "ends each of three timed-out attempts in two processes": lambda it: ends_each_attempt(
        it, "--processes", "2"
    ),
    "gives the slot of a timed-out handler to no other job": keeps_the_slot_until_the_kill,
    "names the interrupted jobs of another queue": lambda it: names_each_interrupted_job(it, "convert"),
    "names the interrupted jobs of a frozen process": lambda it: names_each_interrupted_job(it, "freeze"),
    "names the jobs that the hard timeout interrupts": names_a_neighbor_at_the_hard_timeout,
    "releases prefetched jobs": releases_prefetched_jobs,
    "spares the other processes": spares_other_processes,
    "counts a timeout that the process could not send": lambda it: counts_an_unreported_timeout(
        it, "start_unheard", "slow", "convert", 2
    ),
    "counts the timeout of a task that holds the GIL": lambda it: counts_an_unreported_timeout(
        it, "start_tasks", "slow", "freeze", 2
    ),
    "follows retry_on for a task that holds the GIL": lambda it: counts_an_unreported_timeout(
        it, "start_tasks", "slow-once", "freeze", 1
    ),
    "follows retry_on at the timeout of the worker": lambda it: counts_an_unreported_timeout(
        it, "start_timed_tasks", "untimed-once", "freeze", 1
    ),
    "counts one failure if the hard timeout comes first": counts_once_at_the_hard_timeout,
    "lets leases expire in a frozen process without a limit": leaves_an_endless_freeze_to_the_lease,
    "spares a regular handler that ends in time": lambda it: spares_a_handler_that_ends(it, "start", "tidy"),
    "spares an async handler that ends in time": lambda it: spares_a_handler_that_ends(
        it, "start_async", "obey"
    ),
    "spares a handler that has lost its lease": spares_a_lost_lease,
    "ends the handler of a purged job after its timeout": limits_the_time_after_a_purge,
    "ends a handler whose topic is deleted": ends_a_job_of_a_deleted_topic,
    "spares a suspended handler": spares_a_suspended_handler,
    "kills after SIGTERM": partial(kills_during_a_stop, number=signal.SIGTERM),
    "kills after Ctrl-C": partial(kills_during_a_stop, number=signal.SIGINT),
    "lets a handler clean up during a stop": lets_a_handler_clean_up_during_a_stop,
    "ends the grace period at a second signal": hurries_after_a_second_signal,
    "kills while the cluster is unreachable": kills_without_the_cluster,
}


def play_stories(
    request: pytest.FixtureRequest,
    cluster: Cluster,
    folders: pytest.TempPathFactory,
    scenarios: dict[str, Callable[[Story], None]],
) -> Iterator[dict[str, Future[None]]]:
    def play(scenario: Callable[[Story], None], folder: Path) -> None:
        with rrmq.connect(cluster.urls) as client:
            story = Story(cluster, client.topic(cluster.create_topic()), folder)
            # Reading the log has no timeout, so this ends the command of a scenario that hangs.
            watchdog = threading.Timer(3 * TIMEOUT, story.abort)
            watchdog.start()
            try:
                scenario(story)
            finally:
                watchdog.cancel()
                story.abort()

    plays = {name: partial(play, each, folders.mktemp("kill")) for name, each in scenarios.items()}
    with run_selected(request, plays) as futures:
        yield futures


@pytest.fixture(scope="module")
def outcomes(
    request: pytest.FixtureRequest, cluster: Cluster, tmp_path_factory: pytest.TempPathFactory
) -> Iterator[dict[str, Future[None]]]:
    yield from play_stories(request, cluster, tmp_path_factory, SCENARIOS)


@pytest.mark.parametrize("name", SCENARIOS)
def test_kill_after(outcomes: dict[str, Future[None]], name: str) -> None:
    outcomes[name].result()
