"""Batch handlers under the worker command, with real processes."""

import sys
from collections.abc import Iterator
from pathlib import Path

import pytest
from cluster import Cluster
from processes import is_alive
from test_kill_after import Story, count_reasons

import rrmq

pytestmark = pytest.mark.skipif(sys.platform != "linux", reason="Only Linux lists a process's descendants.")


@pytest.fixture
def story(cluster: Cluster, topic: rrmq.Topic, tmp_path: Path) -> Iterator[Story]:
    yield (story := Story(cluster, topic, tmp_path))
    if story.process.poll() is None:
        story.abort()
        story.finish(0)


@pytest.mark.parametrize(
    ("function", "body", "flags", "limit"),
    [
        ("start_timed", "hang", [], "job timeout of 1 s"),
        ("start_timed", "freeze", [], "job timeout of 1 s"),
        ("start_async", "hang", [], "job timeout of 1 s"),
        ("start_tasks", "hang", [], "job timeout of 1 s"),
        ("start", "hang", ["--hard-timeout", "2"], "hard timeout of 2 s"),
        ("start", "freeze", ["--hard-timeout", "2"], "hard timeout of 2 s"),
    ],
)
def test_a_killed_batch_fails_once_and_only_its_bad_job_dies(
    story: Story, function: str, body: str, flags: list[str], limit: str
) -> None:
    bodies: list[object] = ["good", body, "good"]
    if function == "start_tasks":
        bodies = [{"args": [each]} for each in bodies]
    first, bad, last = story.topic.publish_many(bodies, name="work")
    story.start(f"batch_app:{function}", *flags)
    dead = story.wait_for(bad.id, "dead")
    assert dead["failures"] == count_reasons(dead, limit) == 2
    assert [story.wait_for(each.id, "completed")["failures"] for each in (first, last)] == [1, 1]
    assert not any(map(is_alive, story.list_starts("hang")))


@pytest.mark.parametrize("body", ["hang", "freeze"])
def test_a_killed_batch_of_one_key_fails_only_its_first_job(story: Story, body: str) -> None:
    bad, *later = story.topic.publish_many([body, "good", "good"], key="key")
    story.start("batch_app:start_by_key")
    assert story.wait_for(bad.id, "dead")["failures"] == 2
    assert [story.wait_for(each.id, "completed")["failures"] for each in later] == [0, 0]


def test_a_job_that_the_handler_has_acked_survives_the_kill(story: Story) -> None:
    acked, bad = story.topic.publish_many(["ack", "hang"], max_failures=1)
    story.start("batch_app:start_timed")
    story.wait_for(bad.id, "dead")
    assert story.wait_for(acked.id, "completed")["failures"] == 0


def test_a_job_that_crashes_its_process_is_the_only_dead_letter(story: Story) -> None:
    story.cluster.api("PATCH", f"topics/{story.topic.name}", leaseMs=2000, maxFailures=1, maxCrashes=2)
    first, bad, last = story.topic.publish_many(["good", "crash", "good"])
    story.start("batch_app:start")
    story.wait_for(bad.id, "dead")
    for each in (first, last):
        story.wait_for(each.id, "completed")


def test_a_batch_is_killed_only_once_all_of_its_jobs_are_canceled(story: Story) -> None:
    first, last = story.topic.publish_many(["good", "hang"])
    story.start("batch_app:start", "--kill-after", "0.5")
    [pid] = story.list_starts("hang", 1)
    story.topic.cancel(first.id)
    story.assert_survives(pid)
    story.topic.cancel(last.id)
    story.wait_for_line("after it was canceled")
    assert not is_alive(pid)
