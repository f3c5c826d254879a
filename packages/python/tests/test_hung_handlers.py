"""What the worker command does by default with handlers that outlast their timeouts or hold the GIL."""

import os
import signal
import sys
import time
from collections.abc import Callable, Iterator
from concurrent.futures import Future
from functools import partial
from typing import Any

import pytest
from cluster import TIMEOUT, Cluster
from hung_app import NATIVE_SECONDS
from processes import is_alive
from test_kill_after import ENDLESS_SECONDS, Story, count_reasons, play_stories

pytestmark = pytest.mark.skipif(sys.platform != "linux", reason="Only Linux lists a process's descendants.")

LEASE_SECONDS = 3


def start(story: Story, function: str, *flags: str, lease: int = ENDLESS_SECONDS) -> None:
    story.cluster.api("PATCH", f"topics/{story.topic.name}", leaseMs=lease * 1000)
    story.start(f"hung_app:{function}", *flags)


def enqueue_keyed(story: Story, task: str, *args: str, max_failures: int = 1) -> str:
    return story.topic.publish({"args": args}, name=task, key="key", max_failures=max_failures).id


def probe(story: Story) -> Any:
    return story.topic.publish_and_wait({"args": []}, name="probe", timeout=TIMEOUT)


def assert_timed_out(story: Story, id: str, count: int = 1) -> None:
    dead = story.wait_for(id, "dead")
    assert dead["failures"] == dead["deliveries"] == count_reasons(dead, "job timeout of") == count


def ends_before_the_next_job(story: Story, function: str, task: str, body: str, *flags: str) -> None:
    start(story, function, *flags)
    id = enqueue_keyed(story, task, body, max_failures=2)
    later = enqueue_keyed(story, "probe")
    [first, second] = story.list_starts(body, 2)
    assert first != second and not is_alive(first)
    [_, *survivors] = story.topic.wait_for(later, timeout=TIMEOUT)
    assert survivors == [] and not is_alive(second)
    assert_timed_out(story, id, 2)
    log = story.end()
    assert log.count("was killed") == 2 and "crash" not in log and "unsettled" not in log, log


def keeps_the_process_of_a_handler_that_ends(story: Story, function: str, task: str) -> None:
    # A stall must not use up the handler's grace period.
    story.set_limit("UNWIND_SECONDS", 5)
    start(story, function)
    id = enqueue_keyed(story, task, "obey")
    later = enqueue_keyed(story, "probe")
    assert_timed_out(story, id)
    assert story.list_starts("cleaned") == story.list_starts("obey")
    assert story.topic.wait_for(later, timeout=TIMEOUT)[:1] == story.list_starts("obey")
    assert "killed" not in story.end()


def hang_beside_a_neighbor(story: Story, body: str = "convert") -> tuple[str, str, int]:
    neighbor = story.enqueue("neighbor")
    [pid] = story.list_starts("neighbor", 1)
    id = story.enqueue("slow", body)
    story.wait_for_line("is being replaced while")
    return id, neighbor, pid


def lets_a_neighbor_finish(story: Story, *, is_stopping: bool = False) -> None:
    start(story, "start", lease=LEASE_SECONDS)
    id, neighbor, pid = hang_beside_a_neighbor(story)
    assert probe(story)[0] != pid
    if is_stopping:
        story.process.terminate()
    time.sleep(LEASE_SECONDS + 1)
    assert story.cluster.message(story.topic.name, id)["state"] == "leased"
    (story.folder / "neighbor-gate").touch()
    assert_timed_out(story, id)
    assert not is_alive(pid)
    assert story.wait_for(neighbor, "completed")["deliveries"] == 1
    assert "was interrupted" not in (story.finish(0) if is_stopping else story.end())


def hurries_after_a_second_signal(story: Story) -> None:
    start(story, "start")
    id, neighbor, _ = hang_beside_a_neighbor(story)
    story.process.send_signal(signal.SIGINT)
    story.process.terminate()
    story.finish(0)
    assert_timed_out(story, id)
    assert story.wait_for(neighbor, "ready")["failures"] == 0


def kills_during_a_stop(story: Story) -> None:
    start(story, "start")
    id = story.enqueue("patient", "many")
    story.list_starts("shell", 4)
    story.process.terminate()
    assert "replaced" not in story.finish(0)
    assert_timed_out(story, id)
    assert not any(map(is_alive, story.list_starts("shell")))


def counts_the_timeout_after_a_crash(story: Story) -> None:
    start(story, "start")
    id, _, pid = hang_beside_a_neighbor(story)
    os.kill(pid, signal.SIGKILL)
    assert_timed_out(story, id)
    story.end()


def fails_a_handler_that_ends_late(story: Story) -> None:
    start(story, "start")
    id, neighbor, _ = hang_beside_a_neighbor(story)
    (story.folder / "gate").touch()
    assert_timed_out(story, id)
    (story.folder / "neighbor-gate").touch()
    assert story.wait_for(neighbor, "completed")["deliveries"] == 1
    story.process.terminate()
    assert "was killed" not in story.finish(0)


def releases_an_endless_neighbor(story: Story, body: str) -> None:
    story.set_limit("NEIGHBOR_SECONDS_MAX", LEASE_SECONDS + 1)
    start(story, "start", lease=LEASE_SECONDS if body == "freeze" else ENDLESS_SECONDS)
    id, neighbor, _ = hang_beside_a_neighbor(story, body)
    completed = story.wait_for(neighbor, "completed")
    assert (completed["failures"], completed["deliveries"]) == (0, 2)
    assert story.wait_for(id, "dead")["failures"] == 1
    story.end()


def gives_a_neighbor_its_own_timeout(story: Story) -> None:
    story.set_limit("NEIGHBOR_SECONDS_MAX", 0)
    start(story, "start")
    neighbor = story.enqueue("patient", "sleep")
    story.list_starts("sleep", 1)
    id = story.enqueue("slow", "convert")
    assert_timed_out(story, id)
    assert_timed_out(story, neighbor)
    assert len(story.list_starts("sleep")) == 1
    story.end()


def ends_many_handlers(story: Story) -> None:
    receipts = story.topic.publish_many([{"args": ["sleep"]}] * 70, name="patient", max_failures=1)
    start(story, "start_wide")
    assert {story.wait_for(each.id, "dead")["failures"] for each in receipts} == {1}
    story.end()


def calls_the_hook_once(story: Story, body: str) -> None:
    start(story, "start_with_hook")
    assert_timed_out(story, story.enqueue("slow", body))
    story.end()
    assert len(story.list_starts("TimeoutError")) == 1


def limits_a_hung_hook(story: Story) -> None:
    story.set_limit("HOOK_SECONDS_MAX", 1)
    start(story, "start_with_hung_hook")
    assert_timed_out(story, story.enqueue("slow", "convert"))
    story.end()


def keeps_the_jobs_of_a_native_call(story: Story, function: str) -> None:
    # The call starts before the ack of the first job has left, or while that job is running.
    calls: list[tuple[str, list[str]]] = [("neighbor", []), ("untimed", ["native"])]
    ids = [story.enqueue(task, *args) for task, args in calls]
    if function == "start_single":
        (story.folder / "neighbor-gate").touch()
    start(story, function, lease=LEASE_SECONDS)
    story.list_starts("native", 1)
    time.sleep(NATIVE_SECONDS)
    assert story.cluster.message(story.topic.name, ids[1])["state"] == "leased"
    (story.folder / "native-gate").touch()
    (story.folder / "neighbor-gate").touch()
    for id in ids:
        completed = story.wait_for(id, "completed")
        assert (completed["failures"], completed["deliveries"]) == (0, 1)
    assert "lost its lease" not in story.end()


def outlasts_a_failed_extension(story: Story) -> None:
    start(story, "start_unanswered", lease=LEASE_SECONDS)
    id = story.topic.publish(None).id
    story.list_starts("continued", 1)
    assert story.wait_for(id, "completed")["deliveries"] == 1
    story.end()


def runs_a_handler_in_memory(story: Story) -> None:
    start(story, "start")
    assert story.topic.publish_and_wait({"args": []}, name="in-memory", timeout=TIMEOUT) == 7
    story.end()


def end_first(function: str, task: str, body: str, *flags: str) -> Callable[[Story], None]:
    return lambda story: ends_before_the_next_job(story, function, task, body, *flags)


SCENARIOS: dict[str, Callable[[Story], None]] = {
    "ends a regular task and its subprocesses": end_first("start", "slow", "many"),
    "ends a step": end_first("start_single", "slow", "step"),
    "ends a task that holds the GIL": end_first("start_single", "slow", "freeze"),
    "ends a task in one of two processes": end_first("start", "slow", "convert", "--processes", "2"),
    "ends a task with a reloader": end_first("start", "slow", "convert", "--reload"),
    "ends the last task of a process": end_first("start", "slow", "convert", "--max-jobs", "1"),
    "ends a task before its retry with a grace period": end_first(
        "start", "slow", "convert", "--kill-after=2"
    ),
    **{
        f"ends an async {kind} that {text}": end_first(function, "slow-async", body)
        for kind, function in (("task", "start"), ("handler", "start_async"))
        for body, text in (("ignore", "ignores it"), ("block", "blocks its loop"), ("thread", "has a thread"))
    },
    **{
        f"keeps the process of {kind} that ends": partial(
            keeps_the_process_of_a_handler_that_ends, function=function, task=task
        )
        for kind, function, task in (
            ("a regular task", "start", "slow"),
            ("an async task", "start", "slow-async"),
            ("an async handler", "start_async", "slow"),
        )
    },
    "lets a neighbor finish": lets_a_neighbor_finish,
    "lets a neighbor finish during a stop": partial(lets_a_neighbor_finish, is_stopping=True),
    "releases a neighbor after a second signal": hurries_after_a_second_signal,
    "kills during a stop": kills_during_a_stop,
    "counts the timeout after a crash": counts_the_timeout_after_a_crash,
    "fails a handler that ends before the kill": fails_a_handler_that_ends_late,
    "releases an endless neighbor": partial(releases_an_endless_neighbor, body="convert"),
    "releases a frozen neighbor": partial(releases_an_endless_neighbor, body="freeze"),
    "gives a neighbor its own timeout": gives_a_neighbor_its_own_timeout,
    "ends more handlers than a worker lets run without a slot": ends_many_handlers,
    "calls on_failed before a kill": partial(calls_the_hook_once, body="convert"),
    "calls on_failed once for a handler that ends": partial(calls_the_hook_once, body="obey"),
    "limits the time of a hook": limits_a_hung_hook,
    "keeps the running jobs during a native call": partial(keeps_the_jobs_of_a_native_call, function="start"),
    "keeps a finished job during a native call": partial(
        keeps_the_jobs_of_a_native_call, function="start_single"
    ),
    "keeps a job whose extension fails after a native call": outlasts_a_failed_extension,
    "does not supervise a handler that a task runs in memory": runs_a_handler_in_memory,
}


@pytest.fixture(scope="module")
def outcomes(
    request: pytest.FixtureRequest, cluster: Cluster, tmp_path_factory: pytest.TempPathFactory
) -> Iterator[dict[str, Future[None]]]:
    yield from play_stories(request, cluster, tmp_path_factory, SCENARIOS)


@pytest.mark.parametrize("name", SCENARIOS)
def test_the_command(outcomes: dict[str, Future[None]], name: str) -> None:
    outcomes[name].result()
