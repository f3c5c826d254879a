"""The guards of `--kill-after` for races that the tests with real processes cannot arrange."""

import math
import os
from collections.abc import Iterator
from pathlib import Path

import pytest

import rrmq
from rrmq._command import descendants
from rrmq._command.hard_timeout import JobTracker
from rrmq._consuming.consumer import Consumer
from rrmq._messages.codec import TopicCodec
from rrmq._messages.delivery import Delivery
from rrmq.testing._execution import IdleConsumer


@pytest.fixture
def signaled(monkeypatch: pytest.MonkeyPatch, tmp_path: Path) -> set[int]:
    """Replaces /proc with a folder, and records the groups that would get a signal."""
    # Each process has its parent, its group and its session. The last one is being removed.
    table = {10: "1 10 10", 11: "10 11 11", 12: "1 12 12", 13: "10 0 0"}
    for pid, fields in table.items():
        (tmp_path / f"proc/{pid}").mkdir(parents=True)
        (tmp_path / f"proc/{pid}/stat").write_text(f"{pid} (a) b) S {fields} 0")
    groups: set[int] = set()
    list_folder = os.listdir
    monkeypatch.setattr(descendants, "Path", lambda path: tmp_path / path.lstrip("/"))
    monkeypatch.setattr(
        os, "listdir", lambda path: list_folder(tmp_path / "proc" if path == "/proc" else path)
    )
    monkeypatch.setattr(descendants, "_signal_groups", lambda each, _: groups.update(each))
    return groups


@pytest.mark.parametrize(("offset", "groups"), [(0, {10, 11}), (1, set())], ids=["own", "foreign"])
def test_only_descendants_in_the_own_pid_namespace_are_killed(
    signaled: set[int], monkeypatch: pytest.MonkeyPatch, offset: int, groups: set[int]
) -> None:
    with monkeypatch.context() as patch:
        patch.setattr(os, "readlink", lambda _: str(os.getpid() + offset))
        descendants.kill_descendants(10)
    assert signaled == groups


@pytest.mark.parametrize("is_overdue", [False, True])
def test_a_late_report_of_a_timeout_does_not_replace_the_grace_period(is_overdue: bool) -> None:
    jobs = JobTracker(math.inf, 1)
    jobs.note(["start", 1, 1, "1", "token", 30, "1", False])
    if is_overdue:
        jobs.note(["overdue", 1, "token", "1", "was canceled", None])
    jobs.note(["limit", 1, [-math.inf, "nack", "The job has timed out."]])
    assert bool(jobs.find_culprits([])) != is_overdue


@pytest.fixture
def consumer(offline: rrmq.Topic, monkeypatch: pytest.MonkeyPatch) -> Iterator[Consumer]:
    consumer = IdleConsumer(offline._transport, TopicCodec(offline.name), {}, 1, lambda: None)
    monkeypatch.setattr(consumer.observer, "kill_after", 1)
    yield consumer
    consumer.stop()


@pytest.mark.parametrize(
    ("has_lease", "has_handler", "is_killed"),
    [(True, True, True), (False, True, False), (True, False, False)],
    ids=["running", "suspended", "prefetched"],
)
def test_a_missing_job_ends_only_a_handler_that_had_its_lease(
    consumer: Consumer, has_lease: bool, has_handler: bool, is_killed: bool
) -> None:
    delivery = Delivery({"id": "1", "token": "token"}, None, b"", False, None, 0, 0)
    if has_lease:
        consumer._leases.held.add(delivery)
    if has_handler:
        consumer._slots.waiting.add(delivery)
    consumer.abandon(delivery, "unknown-message")
    assert (delivery.kill_at is not None) == is_killed
