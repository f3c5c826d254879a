"""What a crash repeats, although a worker does not report the first start of a task."""

import asyncio
import os
import random
import signal
import threading
import time
from collections.abc import Iterator
from contextlib import suppress
from pathlib import Path
from typing import Any

import pytest
from cluster import TIMEOUT, Cluster, until
from test_command import Command

import rrmq
from rrmq._command.ring import Ring
from rrmq._consuming import consumer_leases
from rrmq._consuming.consumer_leases import ConsumerLeases
from rrmq._consuming.lease_extender import LeaseExtender
from rrmq._consuming.prefetch_buffer import PrefetchBuffer
from rrmq._consuming.prefetch_size import WAITING_SECONDS_MAX, PrefetchSize
from rrmq._consuming.settler import Settler
from rrmq._messages.delivery import Delivery
from rrmq._platform.service_stop import service_stop
from rrmq._transport.transport import Transport


@pytest.fixture
def command(cluster: Cluster, client: rrmq.Client, tmp_path: Path) -> Iterator[Command]:
    name = cluster.create_topic(maxFailures=1, maxCrashes=3, leaseMs=3_600_000)
    command = Command(cluster, client.topic(name), tmp_path)
    yield command
    command.process.kill()
    # A process that withholds its outcomes would take long to stop.
    with suppress(ProcessLookupError):
        os.kill(int(read(command, "processes")[-1]), signal.SIGKILL)
    command.process.communicate()


def enqueue(command: Command, *actions: str) -> list[str]:
    return [
        each.id for each in command.topic.publish_many([{"args": [each]} for each in actions], name="act")
    ]


def read(command: Command, name: str) -> list[str]:
    file = command.folder / name
    return file.read_text().split() if file.exists() else []


def test_the_supervisor_settles_the_finished_jobs_and_releases_the_prefetched_ones(command: Command) -> None:
    ids = enqueue(command, "return", "raise", "snooze", "follow", "stray", "large", "crash", "return")
    returned, raised, snoozed, followed, stray, large, crashed, prefetched = ids
    command.start("crash_app:start")
    assert command.wait_for(prefetched, "completed")["history"] == []
    assert command.wait_for(returned, "completed")["result"] == "return"
    assert command.topic.wait_for(large) == "x" * 900_000
    assert "declined" in str(command.wait_for(raised, "dead")["history"])
    assert "were not published" in str(command.wait_for(stray, "dead")["history"])
    for id, state in ((snoozed, "delayed"), (followed, "completed"), (crashed, "leased")):
        command.wait_for(id, state)
    until(lambda: command.cluster.stats(command.topic.name)["acked"] == 5)
    assert [each for each in read(command, "runs") if each in ids] == ids
    assert read(command, "reports") == []


def test_the_crash_counts_for_a_finished_job_whose_follow_up_is_blocked(command: Command) -> None:
    full = f"topics/{command.topic.name}-full"
    command.cluster.api("PUT", full, limits={"maxMessages": 1})
    command.cluster.api("POST", f"{full}/messages", body=0)
    blocked, _, prefetched = enqueue(command, "block", "crash", "return")
    command.start("crash_app:start")
    command.wait_for(prefetched, "completed")
    assert command.wait_for(blocked, "leased")["deliveries"] == 1


@pytest.mark.parametrize(
    ("function", "actions"),
    [("start", ["emit"]), ("start", ["large"] * 5), ("start_with_context", ["return"])],
    ids=["output", "no room", "certificate"],
)
def test_a_start_is_reported_while_the_supervisor_could_not_send_an_outcome(
    command: Command, function: str, actions: list[str]
) -> None:
    *_, last = enqueue(command, *actions, "return")
    command.start(f"crash_app:{function}")
    until(lambda: last in read(command, "runs"))
    assert read(command, "reports") == [last]


def test_a_task_crashes_three_processes_and_repeats_no_other_task(command: Command) -> None:
    command.cluster.api("PATCH", f"topics/{command.topic.name}", leaseMs=2000)
    ids = enqueue(command, *["return"] * 20, "poison", *["return"] * 20)
    poison = ids.pop(20)
    command.start("crash_app:start")
    assert command.wait_for(poison, "dead")["crashes"] == 3
    assert [command.wait_for(id, "completed")["history"] for id in ids] == [[]] * 40
    assert sorted(read(command, "runs")) == sorted([*ids, poison, poison, poison])


@pytest.mark.parametrize(("limit", "reports"), [(1, 1), (2, 1), (3, 0)])
def test_the_first_start_is_reported_only_under_a_limit_below_three(
    topic: rrmq.Topic, monkeypatch: pytest.MonkeyPatch, limit: int, reports: int
) -> None:
    announced: list[object] = []

    async def announce(*arguments: object, **_: object) -> None:
        announced.append(arguments)

    monkeypatch.setattr(LeaseExtender, "announce", announce)
    with topic.start(lambda _: None):
        topic.publish_and_wait(1, max_failures=1, max_crashes=limit)
    assert len(announced) == reports


@pytest.mark.parametrize(
    ("options", "count"),
    [
        ({"max_crashes": 1}, 2),
        ({"dedup_id": "a", "dedup_until": "finished", "ttl": 3600}, 2),
        ({"dedup_id": "a", "dedup_until": "finished"}, 0),
    ],
)
def test_the_start_after_a_required_report_is_reported_too(
    topic: rrmq.Topic, monkeypatch: pytest.MonkeyPatch, options: dict[str, Any], count: int
) -> None:
    announce, announced = LeaseExtender.announce, list[str]()

    async def announce_and_note(self: LeaseExtender, deliveries: Any, *, has_waited: bool) -> None:
        announced.append(deliveries[0].id)
        await announce(self, deliveries, has_waited=has_waited)

    monkeypatch.setattr(LeaseExtender, "announce", announce_and_note)
    # On a slow machine, a late response or a wait in the buffer would cause further reports.
    for module in ("handler_run", "receiver"):
        monkeypatch.setattr(f"rrmq._consuming.{module}.WAITING_SECONDS_MAX", 3600)
    ids = [each.id for each in topic.publish_many([rrmq.Message(0, **options), 1, 2], max_crashes=3)]
    with topic.start(lambda _: None, prefetch=0):
        topic.wait_for(ids[-1])
    assert announced == ids[:count]


@pytest.mark.parametrize(
    ("risk", "max_crashes", "remaining"),
    [
        ("at-risk", None, None),
        ("last-chance", None, None),
        ("at-risk", 2, "at-risk"),
        ("once", None, "once"),
        ("suspect", None, "suspect"),
    ],
)
def test_a_new_step_ends_only_a_crash_risk_that_comes_from_failures(
    risk: str, max_crashes: int | None, remaining: str | None
) -> None:
    delivery = Delivery({"crashRisk": risk}, None, None, False, 2, 0, 0, max_crashes)
    assert delivery.crash_risk == risk
    delivery.is_reset = True
    assert delivery.crash_risk == remaining


def test_a_job_that_is_canceled_in_the_buffer_of_a_frozen_process_does_not_start(
    topic: rrmq.Topic, monkeypatch: pytest.MonkeyPatch
) -> None:
    # A frozen process cannot release its prefetched jobs.
    monkeypatch.setattr(PrefetchBuffer, "shed", lambda *_: [])
    monkeypatch.setattr(PrefetchSize, "estimate", lambda *_: 10)
    ids = [each.id for each in topic.publish_many(["slow", "canceled", "last"], max_crashes=3)]
    started: list[str] = []

    def handle(job: rrmq.Job[str]) -> None:
        started.append(job.body)
        if job.body == "slow":
            topic.cancel(ids[1])
            time.sleep(WAITING_SECONDS_MAX)

    with topic.start(handle):
        topic.wait_for(ids[2])
    assert started == ["slow", "last"]


def test_a_job_whose_lease_expires_before_its_response_is_read_does_not_start(
    cluster: Cluster, topic: rrmq.Topic, monkeypatch: pytest.MonkeyPatch
) -> None:
    id = topic.publish(1, max_crashes=3).id
    attempt, has_frozen = Transport._attempt, threading.Event()
    crashes: list[int] = []

    async def read_late(*arguments: Any, **options: Any) -> Any:
        response = await attempt(*arguments, **options)
        if b'"token"' in response.content and not has_frozen.is_set():
            has_frozen.set()
            await asyncio.to_thread(cluster.wait_for_state, topic.name, id, "ready")
        return response

    monkeypatch.setattr(Transport, "_attempt", read_late)
    with topic.start(lambda job: crashes.append(job.crashes), lease=2):
        topic.wait_for(id)
    assert crashes == [1]


def test_the_values_in_a_ring_never_overlap() -> None:
    chance, ring, spans = random.Random(1), Ring(100), dict[int, range]()
    for key in range(5000):
        length = chance.choice([1, 7, 30, 100, 101])
        offset = ring.allocate(key, length)
        assert offset is not None or spans or length > 100
        if offset is not None:
            spans[key] = range(offset, offset + length)
            used = [at for span in spans.values() for at in span]
            assert len(used) == len(set(used)) and max(used) < 100
        if spans and chance.random() < 0.4:
            ring.free(freed := chance.choice(list(spans)[:2]))
            del spans[freed]


@pytest.fixture
def late_acks(monkeypatch: pytest.MonkeyPatch) -> None:
    """Delays every settle request, so that the report of the next start overtakes it."""
    send = Settler._send

    async def send_late(settler: Settler, batch: list[Any]) -> None:
        await asyncio.sleep(0.2)
        await send(settler, batch)

    monkeypatch.setattr(Settler, "_send", send_late)
    monkeypatch.setattr(Settler, "count_lendable", lambda *_, **__: 0)


@pytest.fixture
def endless_wait(monkeypatch: pytest.MonkeyPatch) -> None:
    """Lets a start wait for the previous outcomes for longer than any test."""
    monkeypatch.setattr(consumer_leases, "OUTCOME_SECONDS_MAX", 10 * TIMEOUT)


@pytest.mark.usefixtures("late_acks", "endless_wait")
def test_a_job_starts_only_after_the_ack_of_a_job_that_has_no_crash_left(
    cluster: Cluster, client: rrmq.Client
) -> None:
    topic = client.topic(cluster.create_topic(maxFailures=1, maxCrashes=3))
    once = topic.publish("once", max_crashes=1).id
    topic.publish("next")
    states: list[str] = []

    def handle(job: rrmq.Job) -> None:
        if job.body == "next":
            states.append(cluster.message(topic.name, once)["state"])

    with topic.start(handle, concurrency=1, prefetch=10):
        until(lambda: states)
    assert states == ["completed"]


@pytest.mark.usefixtures("endless_wait")
def test_a_blocked_ack_does_not_hold_up_the_next_job(cluster: Cluster, client: rrmq.Client) -> None:
    topic = client.topic(cluster.create_topic(maxFailures=1, maxCrashes=1))
    full = client.topic(cluster.create_topic(limits={"maxMessages": 1}))
    full.publish("filler")
    blocked, following = (topic.publish(each).id for each in ("blocked", "following"))

    def handle(job: rrmq.Job) -> None:
        if job.body == "blocked":
            job.publish(full, "follow-up")

    with topic.start(handle, concurrency=1):
        cluster.wait_for_state(topic.name, following, "completed")
        assert cluster.message(topic.name, blocked)["state"] == "leased"


@pytest.mark.usefixtures("endless_wait")
def test_a_failure_that_waits_for_a_stop_signal_does_not_hold_up_the_next_job(
    cluster: Cluster, client: rrmq.Client, monkeypatch: pytest.MonkeyPatch
) -> None:
    topic = client.topic(cluster.create_topic(maxFailures=1, maxCrashes=1))
    failing, following = (topic.publish(each).id for each in ("failing", "following"))

    def handle(job: rrmq.Job) -> None:
        if job.body == "failing":
            raise ValueError("The subprocess has failed.")

    # The wait for the signal lasts until the test ends it.
    has_waited, prepare = threading.Event(), ConsumerLeases._prepare

    async def prepare_late(leases: ConsumerLeases, settlement: Any) -> None:
        await asyncio.to_thread(has_waited.wait, 2 * TIMEOUT)
        await prepare(leases, settlement)

    monkeypatch.setattr(service_stop, "assess_failure", lambda: 0.01)
    monkeypatch.setattr(ConsumerLeases, "_prepare", prepare_late)
    with topic.start(handle, concurrency=1):
        try:
            cluster.wait_for_state(topic.name, following, "completed")
            assert cluster.message(topic.name, failing)["state"] == "leased"
        finally:
            has_waited.set()
        cluster.wait_for_state(topic.name, failing, "dead")
