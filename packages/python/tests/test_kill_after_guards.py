"""The guards of `--kill-after` for races that the tests with real processes cannot arrange."""

import os
from collections.abc import Iterator
from itertools import permutations
from pathlib import Path

import pytest

import rrmq
from rrmq._command import descendants
from rrmq._command.job_tracker import JobTracker
from rrmq._command.leases import WorkerClient
from rrmq._command.roster import CANCELED, LEASED, OVERDUE, RUNNING, Roster, create_roster_file
from rrmq._consuming.consumer import Consumer
from rrmq._consuming.handler_run import HandlerRun
from rrmq._consuming.observer import TimeLimit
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


@pytest.fixture
def roster() -> Roster:
    with create_roster_file() as file:
        return Roster(file.fileno())


def create_delivery(name: str | None = None) -> Delivery:
    return Delivery(
        {"id": "1-1", "token": "token", "attributes": {"name": name}}, None, b"", False, None, 0, 0
    )


@pytest.mark.parametrize("is_overdue", [False, True])
def test_a_late_report_of_a_timeout_does_not_replace_the_grace_period(
    roster: Roster, is_overdue: bool
) -> None:
    jobs, delivery = JobTracker(roster, 600, 600), create_delivery()
    jobs.workers[1] = WorkerClient("orders", {})
    roster.start(1, delivery, None)
    if is_overdue:
        roster.mark_overdue(1, delivery, CANCELED, None)
    roster.set_limit(delivery, TimeLimit(-1000, "nack"))
    jobs.review()
    assert jobs.is_kill_due(has_stopped=False) != is_overdue


@pytest.mark.parametrize(
    "name", [None, "", "send mail", chr(233) * 1000], ids=["none", "empty", "space", "long"]
)
def test_the_roster_lists_a_job_until_its_lease_and_its_handler_have_ended(
    roster: Roster, name: str | None
) -> None:
    for flags in permutations([LEASED, RUNNING, OVERDUE]):
        delivery = create_delivery(name)
        roster.hold(1, [delivery], 30)
        roster.start(1, delivery, None)
        roster.mark_overdue(1, delivery, 0, None)
        for flag in flags:
            [entry] = roster.read()
            assert (entry.token, entry.name and entry.name[:200]) == ("token", name and name[:200])
            roster.clear(delivery, flag)
        assert (roster.read(), roster.has_overdue) == ([], False)


def test_the_roster_has_the_new_token_of_a_resumed_job(roster: Roster) -> None:
    delivery = create_delivery()
    roster.hold(1, [delivery], 30)
    roster.start(1, delivery, None)
    roster.clear(delivery, LEASED)
    delivery.renew("new", 0)
    roster.hold(1, [delivery], 30)
    assert [(each.token, each.has(LEASED | RUNNING)) for each in roster.read()] == [("new", True)]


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
    delivery = create_delivery()
    if has_lease:
        consumer.leases.held.add(delivery)
    if has_handler:
        with consumer.slots.lock:
            HandlerRun(consumer, [delivery], is_queued=False).move_to("idle")
    consumer.leases.lose(delivery, "unknown-message")
    assert delivery.is_overdue == is_killed
