"""What the worker command does with the jobs that wait for a hung handler, or time out beside one."""

import sys
import time
from collections.abc import Callable, Iterator
from concurrent.futures import Future
from functools import partial
from typing import Any

import pytest
from cluster import TIMEOUT, Cluster, until
from processes import is_alive
from test_hung_handlers import assert_timed_out
from test_kill_after import Story, play_stories
from waiting_app import NEIGHBOR_SECONDS

from rrmq._command.blocked_waits import SEARCH_PAUSE_SECONDS
from rrmq._messages.waits import Waits

pytestmark = pytest.mark.skipif(sys.platform != "linux", reason="Only Linux lists a process's descendants.")


def start(story: Story, *flags: str, function: str = "start") -> None:
    story.cluster.api("PATCH", f"topics/{story.topic.name}", backoff={"initialMs": 0})
    story.start(f"waiting_app:{function}", *flags)


def call_parent(story: Story, way: str, task: str = "parent", **options: Any) -> str:
    args = [way, {"name": "child", "max_failures": 1, **options}]
    return story.topic.publish({"args": args}, name=task, max_failures=1).id


def assert_completed(story: Story, id: str, result: str, deliveries: int) -> None:
    job = story.wait_for(id, "completed")
    assert (job["result"], job["failures"], job["deliveries"]) == (result, 0, deliveries)


def reports_a_final_failure(story: Story, way: str, *flags: str) -> None:
    start(story, *flags)
    id = call_parent(story, way)
    [pid] = story.list_starts("fallback", 1)
    assert story.list_starts("child") == [pid] and is_alive(pid)
    (story.folder / "parent-gate").touch()
    assert_completed(story, id, "fallback", 1)
    until(lambda: not is_alive(pid))
    assert "was interrupted" not in story.end()


def reports_it_to_a_coroutine(story: Story, way: str) -> None:
    start(story)
    assert_completed(story, call_parent(story, way, "async-parent"), "fallback", 1)
    story.end()


def releases_the_parent(story: Story, way: str, task: str = "parent") -> None:
    start(story)
    assert_completed(story, call_parent(story, way, task, max_failures=2), "result", 2)
    [first, second] = story.list_starts("child")
    assert first != second and not is_alive(first)
    assert "It runs again" in story.end()


def keeps_the_order_of_a_key(story: Story, way: str) -> None:
    start(story)
    id = call_parent(story, way, key="key")
    [pid] = story.list_starts("child", 1)
    story.topic.publish({"args": ["sleep"]}, name="child", key="key")
    story.list_starts("child", 2)
    assert not is_alive(pid)
    (story.folder / "parent-gate").touch()
    assert story.wait_for(id, "completed")["failures"] == 0
    story.end()


def releases_a_blocked_parent(story: Story, way: str, task: str, child: str) -> None:
    start(story)
    (story.folder / "parent-gate").touch()
    # The parent's second run must not publish the child again.
    story.cluster.api("PATCH", f"topics/{story.topic.name}", maxFailures=1)
    id = call_parent(story, way, task, name=child)
    assert story.wait_for(id, "completed")["failures"] == 0
    [dead] = story.topic.peek("dead")
    assert_timed_out(story, dead.id)
    story.end()


def spares_a_parent_of_a_healthy_child(story: Story, way: str) -> None:
    story.set_limit("WAITING_SECONDS_MAX", 0, "_command.retirement")
    start(story)
    # The child is delayed until the replacement has started, so that it runs there.
    id = call_parent(story, way, name="gated", delay=3600)
    until(lambda: story.topic.count("delayed"))
    hung = story.enqueue("child", "sleep", max_failures=2)
    story.wait_for_line("is being replaced while")
    story.wait_for_line("Consuming")
    story.cluster.api("POST", f"topics/{story.topic.name}/bulk", action="run-now", state="delayed")
    story.list_starts("gated", 1)
    # Only time can show that the searches find nothing.
    time.sleep(3 * SEARCH_PAUSE_SECONDS)
    (story.folder / "child-gate").touch()
    assert_completed(story, id, "result", 1)
    story.wait_for(hung, "completed")
    story.end()


def stops_the_timeout_of_the_parent(story: Story) -> None:
    start(story)
    neighbor = story.enqueue("gated", "sleep")
    story.list_starts("gated", 1)
    id = call_parent(story, "wait_for", "timed-parent", max_failures=2)
    story.list_starts("child", 1)
    time.sleep(NEIGHBOR_SECONDS + 1)
    (story.folder / "child-gate").touch()
    assert_completed(story, neighbor, "result", 1)
    assert_completed(story, id, "result", 2)
    story.end()


def ends_a_cycle_of_processes(story: Story) -> None:
    """Each process has a hung job, and a job that waits for the hung job of the other process."""
    start(story, "--processes", "2", function="start_pair")
    waiting, hung = [], {}
    for name, other in ("ab", "ba"):
        waiting.append(story.enqueue("crossing", f"waiter-{name}", other))
        story.list_starts(f"waiter-{name}", 1)
        hung[name] = story.enqueue("hang", name, max_failures=2)
        story.list_starts(name, 1)
    for name, id in hung.items():
        (story.folder / "id").write_text(id)
        (story.folder / "id").rename(story.folder / f"{name}.id")
    assert [story.topic.wait_for(each, timeout=TIMEOUT) for each in waiting] == ["result"] * 2
    story.end()


def times_out_a_neighbor(story: Story, task: str, hung: str, *, is_excused: bool) -> None:
    start(story)
    id = story.enqueue(task, "sleep")
    story.list_starts("neighbor", 1)
    assert_timed_out(story, story.enqueue(hung, "sleep"))
    if is_excused:
        assert_completed(story, id, "result", 2)
    else:
        assert_timed_out(story, id)
    story.end()


def runs_a_coroutine_that_could_not_start(story: Story) -> None:
    start(story)
    story.enqueue("patient-blocker", "sleep")
    story.list_starts("child", 1)
    # This keeps the neighbor from hanging when it starts. Its timeout must end after that of the blocker.
    (story.folder / "neighbor.started").write_text("0\n")
    time.sleep(2)
    assert story.wait_for(story.enqueue("neighbor", "sleep"), "completed")["failures"] == 0
    story.end()


def spares_a_job_that_has_stopped_reading(story: Story, task: str) -> None:
    start(story)
    assert_completed(story, story.enqueue(task), "result", 1)
    story.end()


def bounds_the_reruns(story: Story, dedup_id: str) -> None:
    story.set_limit("RELEASES_MAX", 1, "_command.reruns")
    start(story)
    id = story.enqueue("publisher", dedup_id)
    if dedup_id:
        assert story.wait_for(id, "completed")["failures"] == 0
    else:
        dead = story.wait_for(id, "dead")
        assert dead["deliveries"] == 2 and "publish it in a step" in str(dead["history"])
    story.end()


def forgets_the_jobs_that_have_read_another(story: Story) -> None:
    start(story)
    unfinished = story.topic.publish({}, delay=3600).id
    for id in [story.enqueue("reader", unfinished) for _ in range(40)]:
        story.wait_for(id, "completed")
    assert story.topic.wait_for(story.enqueue("count-jobs"), timeout=TIMEOUT) < 20
    story.end()


SCENARIOS: dict[str, Callable[[Story], None]] = {
    **{
        f"reports a final failure to {way}": partial(reports_a_final_failure, way=way)
        for way in ("call", "call_many", "grandchild", "wait_for", "poll", "output", "watch", "pool")
    },
    "reports it with shared slots": lambda story: reports_a_final_failure(
        story, "call", "--max-concurrency", "4"
    ),
    **{
        f"reports a final failure to an async {way}": partial(reports_it_to_a_coroutine, way=way)
        for way in ("call", "wait_for")
    },
    **{
        f"releases a parent in {way} for a retry": partial(releases_the_parent, way=way)
        for way in ("call", "call_many", "grandchild", "dedup", "poll", "pairs of reads", "output", "watch")
    },
    "releases an async parent for a retry": partial(releases_the_parent, way="wait_for", task="async-parent"),
    "keeps the order of the child's key": partial(keeps_the_order_of_a_key, way="call"),
    "releases a job that waits for the key's next job": partial(keeps_the_order_of_a_key, way="behind"),
    "releases a parent in a frozen process": partial(
        releases_a_blocked_parent, way="freeze", task="parent", child="child"
    ),
    "releases a parent on a blocked loop": partial(
        releases_a_blocked_parent, way="wait_for", task="async-parent", child="blocking-child"
    ),
    **{
        f"spares a {way} of a healthy child": partial(spares_a_parent_of_a_healthy_child, way=way)
        for way in ("call", "wait_for")
    },
    "stops the timeout of a parent that waits for a retry": stops_the_timeout_of_the_parent,
    **{
        f"spares a {task} that has stopped reading": partial(spares_a_job_that_has_stopped_reading, task=task)
        for task in ("checker", "late-checker")
    },
    "fails a job that publishes another hung job in each run": partial(bounds_the_reruns, dedup_id=""),
    "releases a job for every attempt of one hung job": partial(bounds_the_reruns, dedup_id="child"),
    "forgets the jobs that have read another": forgets_the_jobs_that_have_read_another,
    "ends a cycle of two processes": ends_a_cycle_of_processes,
    "counts the timeout of a coroutine beside a hung thread": partial(
        times_out_a_neighbor, task="neighbor", hung="child", is_excused=False
    ),
    "counts the timeout of a thread beside a blocked loop": partial(
        times_out_a_neighbor, task="threaded-neighbor", hung="blocking-child", is_excused=False
    ),
    "counts the timeout of a coroutine that blocks the loop of a hung one": partial(
        times_out_a_neighbor, task="blocking-neighbor", hung="slow-cleanup", is_excused=False
    ),
    "counts a timeout that outlasts a freeze": partial(
        times_out_a_neighbor, task="patient-neighbor", hung="brief-freeze", is_excused=False
    ),
    "excuses a coroutine that could not start": runs_a_coroutine_that_could_not_start,
    "excuses a coroutine on a blocked loop": partial(
        times_out_a_neighbor, task="neighbor", hung="blocking-child", is_excused=True
    ),
    "excuses a thread in a frozen process": partial(
        times_out_a_neighbor, task="threaded-neighbor", hung="late-freeze", is_excused=True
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


def test_a_loop_that_reads_in_pairs_waits_during_its_pause(monkeypatch: pytest.MonkeyPatch) -> None:
    now = 0.0
    monkeypatch.setattr("rrmq._messages.waits.monotonic", lambda: now)
    waits = Waits()
    waits.on_change = lambda wait: None
    for seconds in (0, 0.01, 30, 0.01):
        now += seconds
        waits.note_read("jobs", "1", is_finished=False)
    now += 30
    assert len(waits.list_open()) == 1
    now += 60
    assert waits.list_open() == []
