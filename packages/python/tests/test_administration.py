import time
import uuid
from concurrent.futures import ThreadPoolExecutor
from datetime import datetime, timedelta, timezone
from typing import Any
from zoneinfo import ZoneInfo

import pytest
from cluster import TIMEOUT, Cluster, until

import rrmq


@pytest.fixture
def name() -> str:
    return f"a/{uuid.uuid4().hex}"


def test_every_setting_reaches_the_topic(client: rrmq.Client, target: rrmq.Topic, name: str) -> None:
    settings = rrmq.TopicSettings(
        lease=2,
        max_failures="unlimited",
        max_crashes=2,
        backoff_initial=0.5,
        backoff_max=3,
        backoff_jitter=0.1,
        dead_letter_to=target,
        dead_letter_restart_ttl=True,
        dead_retention=timedelta(days=2),
        dead_retention_max_messages=0,
        copy_dead_to=target,
        late_acks=True,
        delay=4,
        retention=timedelta(days=1000),
        retention_max_messages=5,
        retention_max_bytes=6,
        ttl=7,
        on_expiry="discard",
        dedup=8,
        dedup_strict=True,
        max_messages=9,
        max_bytes=11,
        max_message_bytes=10,
        overflow="drop-oldest",
        max_in_flight=13,
        concurrency=12,
        rate=rrmq.Rate(14, period=60, burst=2),
        key_concurrency="unlimited",
        key_rate=rrmq.Rate(1),
        key_exceptions={"k": {"concurrency": 2, "rate": "unlimited"}},
        key_hold_during_calls=False,
        key_hold_while_waiting=True,
        key_by_priority=False,
        on_copied="remove",
        alert_max_dead_share=0.25,
        alert_max_failed_share="unlimited",
        alert_max_wait=timedelta(hours=2),
        alert_max_skipped="unlimited",
        alert_max_unattended=timedelta(hours=1),
        tags={"a": "b"},
    )
    # `rate_from` excludes `rate`, so `test_costs.py` covers it.
    assert {*settings, "rate_from"} == rrmq.TopicSettings.__annotations__.keys()
    assert client.topics.ensure(name, **settings).settings == {
        "ordering": "fifo",
        "leaseMs": 2000,
        "maxFailures": None,
        "backoff": {"initialMs": 500, "maxMs": 3000, "jitter": 0.1},
        "deadLetterTo": {"topic": target.name, "restartTtl": True},
        "maxCrashes": 2,
        "deadRetention": {"maxAgeMs": 172_800_000, "maxMessages": 0},
        "copyDeadTo": {"topic": target.name},
        "lateAcks": True,
        "delayMs": 4000,
        "retention": {"completedMs": 86_400_000_000, "maxMessages": 5, "maxBytes": 6},
        "ttlMs": 7000,
        "onExpiry": "discard",
        "dedupMs": 8000,
        "dedupStrict": True,
        "limits": {
            "maxMessages": 9,
            "maxBytes": 11,
            "maxMessageBytes": 10,
            "overflow": "drop-oldest",
            "maxInFlight": 13,
        },
        "concurrency": 12,
        "rate": {"limit": 14, "periodMs": 60_000, "burst": 2},
        "keys": {
            "concurrency": None,
            "rate": {"limit": 1, "periodMs": 1000, "burst": 1},
            "exceptions": {"k": {"concurrency": 2, "rate": None}},
            "holdDuringCalls": False,
            "holdWhileWaiting": True,
        },
        "onCopied": "remove",
        "alerts": {
            "maxDeadShare": 0.25,
            "maxFailedShare": None,
            "maxWaitMs": 7_200_000,
            "maxSkippedMs": None,
            "maxUnattendedMs": 3_600_000,
        },
        "tags": {"a": "b"},
    }


def test_a_topic_can_start_the_jobs_of_a_key_by_priority(client: rrmq.Client, name: str) -> None:
    assert client.topics.ensure(name, key_by_priority=True).settings["keys"]["byPriority"] is True


def test_processes_that_start_at_once_share_one_topic_and_schedule(client: rrmq.Client, name: str) -> None:
    def start(_: int) -> tuple[bool, rrmq.Schedule]:
        return client.topics.ensure(name, lease=5).created, client.schedules.put(name, name, every=3600)

    with ThreadPoolExecutor(8) as pool:
        created, schedules = zip(*pool.map(start, range(8)), strict=True)
    assert (sum(created), len(set(schedules))) == (1, 1)
    # A restart keeps the settings, the next run time and an operator's pause.
    assert client.topics.ensure([name], lease=9)[0].settings["leaseMs"] == 5000
    assert start(0) == (False, schedules[0])
    client.schedules.pause(name)
    assert start(0)[1].paused
    assert client.schedules.resume(name) == client.schedules.get(name) == schedules[0]
    assert client.schedules.list(name) == [schedules[0]]


def test_a_schedule_publishes_its_message(client: rrmq.Client, topic: rrmq.Topic, name: str) -> None:
    seen: list[object] = []
    topic.start(lambda job: seen.append((job.body, job.key, job.attributes["rrmq-schedule"])))
    client.schedules.put(name, topic, b"\xff", at=datetime.now(timezone.utc), key="k")
    assert until(lambda: seen) == [(b"\xff", "k", name)]


@pytest.mark.anyio
async def test_the_asyncio_client_manages_topics_and_schedules(cluster: Cluster, name: str) -> None:
    zone = ZoneInfo("Europe/Berlin")
    async with rrmq.connect_async(cluster.urls) as client:
        topic, schedules = client.topic(cluster.create_topic(), schema=int), client.schedules
        assert [each.created for each in await client.topics.ensure([topic, name])] == [False, True]
        await schedules.put(name, topic, 1, cron="@daily", dry_run=True)
        assert await schedules.list(topic) == []
        put = await schedules.put(
            name, topic, "7", cron="30 4 1 1 *", time_zone=zone, overlap="skip", catch_up=False
        )
        assert put.next_at and f"{put.next_at.astimezone(zone):%m-%d %H:%M}" == "01-01 04:30"
        assert (put.overlap, put.catch_up) == ("skip", False)
        assert (await schedules.pause(name)).next_at is None
        assert cluster.message(topic.name, await schedules.run(name))["body"] == 7
        assert await schedules.resume(name) == await schedules.get(name) == put
        await schedules.delete(name)
        await schedules.delete(name, missing_ok=True)
        with pytest.raises(rrmq.RrmqError) as raised:
            await schedules.delete(name)
        assert raised.value.code == "unknown-schedule"


@pytest.mark.parametrize(
    ("options", "text"),
    [
        ({}, "exactly one"),
        ({"cron": "@daily", "every": 60}, "exactly one"),
        ({"cron": "61 * * * *"}, "cron"),
        ({"every": "1h"}, "in seconds"),
        ({"at": datetime(2030, 1, 1)}, "time zone"),
        ({"every": 60, "dedup_id": "a"}, "Unknown option"),
    ],
)
def test_an_invalid_schedule_is_not_saved(
    client: rrmq.Client, topic: rrmq.Topic, options: Any, text: str
) -> None:
    with pytest.raises((TypeError, ValueError, rrmq.RrmqError), match=text):
        client.schedules.put("invalid", topic, **options)
    assert client.schedules.list(topic) == []


@pytest.mark.anyio
async def test_a_purge_deletes_what_its_preview_counts(
    cluster: Cluster, client: rrmq.Client, topic: rrmq.Topic
) -> None:
    topic.publish_many([1, 2, rrmq.Message(3, delay=600)])
    assert client.topics.purge(topic, older_than=600).purged == 0
    preview = client.topics.purge(topic, "ready", dry_run=True)
    assert preview == client.topics.purge(topic, "ready") == rrmq.PurgeResult(2, False, [])
    async with rrmq.connect_async(cluster.urls) as other:
        assert (await other.topics.purge(topic.name)).purged == 1
    assert topic.count("all") == 0


@pytest.mark.anyio
async def test_a_client_lists_the_workers(cluster: Cluster, topic: rrmq.Topic, target: rrmq.Topic) -> None:
    with rrmq.connect(cluster.urls, worker_name=topic.name) as client:
        client.topic(topic.name).start(lambda job: None)
        topic.publish_and_wait(timeout=TIMEOUT)
        [worker] = client.workers(topic)
        assert (worker.name, worker.topics[0]["topic"], client.workers(target)) == (
            topic.name,
            topic.name,
            [],
        )
        async with rrmq.connect_async(cluster.urls) as other:
            assert worker.name in [each.name for each in await other.workers()]


@pytest.mark.anyio
@pytest.mark.parametrize("name", ["state", "older_than"])
async def test_a_purge_refuses_a_filter_that_is_none(
    cluster: Cluster, client: rrmq.Client, topic: rrmq.Topic, name: str
) -> None:
    topic.publish(1)
    filters: Any = {name: None}
    with pytest.raises(TypeError, match=f"{name} of purge"):
        client.topics.purge(topic, **filters)
    async with rrmq.connect_async(cluster.urls) as other:
        with pytest.raises(TypeError, match=f"{name} of purge"):
            await other.topics.purge(topic, **filters)
    assert topic.count() == 1


def test_a_schedule_of_another_topic_is_not_replaced(
    client: rrmq.Client, topic: rrmq.Topic, target: rrmq.Topic, name: str
) -> None:
    client.schedules.put(name, topic, every=3600)
    with pytest.raises(rrmq.RrmqError) as raised:
        client.schedules.put(name, target, every=3600)
    assert (raised.value.code, client.schedules.get(name).topic) == ("schedule-exists", topic.name)


@pytest.mark.anyio
async def test_a_key_is_paused_and_resumed(cluster: Cluster, client: rrmq.Client, topic: rrmq.Topic) -> None:
    missing: Any = None
    with pytest.raises(TypeError, match="key of pause"):
        client.topics.pause(topic, key=missing)
    assert client.topics.pause(topic, key="acme")["keyCount"] == 1
    assert client.topics.pause(topic)["receiving"]
    async with rrmq.connect_async(cluster.urls) as other:
        assert not (await other.topics.resume(topic))["receiving"]
        assert [each["key"] for each in (await other.topics.get(topic)).paused["keys"]] == ["acme"]
        assert await other.topics.resume(topic, key="acme") == {"publishing": False, "receiving": False}


def test_a_prefetched_job_of_a_paused_key_is_released(client: rrmq.Client, topic: rrmq.Topic) -> None:
    started = []

    def handle(job: rrmq.Job) -> None:
        started.append(job.key)
        if job.key == "first":
            client.topics.pause(topic, key="acme")
            time.sleep(0.6)

    for key in ("first", "acme", "last"):
        topic.publish(1, key=key)
    with topic.start(handle, prefetch=10):
        until(lambda: "last" in started)
        assert started == ["first", "last"]
        client.topics.resume(topic, key="acme")
        until(lambda: "acme" in started)


def test_no_prefetched_job_starts_after_its_key_is_snoozed(client: rrmq.Client, name: str) -> None:
    client.topics.ensure(name, key_concurrency="unlimited")
    topic, started = client.topic(name), []

    def handle(job: rrmq.Job) -> None:
        started.append(job.key)
        if job.key == "acme":
            raise rrmq.Snooze(60, scope="key")

    topic.publish_many([rrmq.Message(1, key=key) for key in ("acme", "acme", "beta", "acme", "last")])
    with topic.start(handle, prefetch=10):
        until(lambda: [client.topics.get(name).stats[each] for each in ("acked", "ready")] == [2, 3])
    assert started == ["acme", "beta", "last"]
