"""The context in which jobs and hooks run."""

import asyncio
import decimal
import os
import subprocess
import sys
from contextvars import Context, ContextVar
from queue import SimpleQueue

import pytest
from cluster import ROOT, TIMEOUT, Cluster, until

import rrmq

region = ContextVar("region", default="none")
SET_UP = ["eu", "3"]


def set_up() -> None:
    region.set("eu")
    decimal.getcontext().rounding = decimal.ROUND_HALF_UP


def read_and_change(*_: object) -> list[str]:
    seen = [region.get(), str(decimal.Decimal("2.5").to_integral_value())]
    region.set("changed")
    decimal.getcontext().rounding = decimal.ROUND_DOWN
    return seen


@pytest.mark.parametrize("kind", ["threads", "asyncio"])
def test_each_job_and_hook_starts_with_the_context_of_the_application(
    cluster: Cluster, topic: rrmq.Topic, kind: str
) -> None:
    seen: SimpleQueue[list[str]] = SimpleQueue()

    def note(*_: object) -> None:
        seen.put(read_and_change())

    def handle(job: rrmq.Job | rrmq.AsyncJob) -> None:
        note()
        if job.body == "bad":
            raise rrmq.Reject("The job is bad.")

    options: rrmq.WorkerOptions = {"on_completed": note, "on_failed": note, "on_dead": note}
    topic.publish_many(["good", "good", "bad", "bad"])

    def wait() -> None:
        until(lambda: seen.qsize() == 10)

    async def serve() -> None:
        set_up()
        async with rrmq.connect_async(cluster.urls) as client:
            client.topic(topic.name).start(handle, **options)  # type: ignore[arg-type]
            await asyncio.to_thread(wait)
        note()

    def work() -> None:
        set_up()
        with topic.start(handle, **options):
            wait()
        note()

    Context().run(work if kind == "threads" else lambda: asyncio.run(serve()))
    assert [seen.get_nowait() for _ in range(11)] == [SET_UP] * 11


DJANGO_PROGRAM = """
import asyncio, sys, threading, django, redis
from django.conf import settings
url, name, redis_url = sys.argv[1:]
CACHES = {
    "default": {"BACKEND": "django.core.cache.backends.redis.RedisCache", "LOCATION": redis_url},
    "unused": {"BACKEND": "missing.Backend"},
}
settings.configure(INSTALLED_APPS=["rrmq.django"], RRMQ={"URLS": [url]}, CACHES=CACHES)
django.setup()
from django.core.cache import cache, caches
from django.utils import timezone
from rrmq.django import get_async_client, get_client

server = redis.Redis.from_url(redis_url)
topic, pair = get_client().topic(name), threading.Barrier(2)
timezone.activate(timezone.get_default_timezone())
cache.set("price", 5)

def read(job):
    pair.wait(60)
    zone = timezone.get_current_timezone_name()
    timezone.activate("Asia/Tokyo")
    return [cache.get("price"), zone, id(caches["default"])]

async def read_async(job):
    from asgiref.sync import sync_to_async
    return await sync_to_async(read)(job)

def check():
    before = server.info("stats")["total_connections_received"]
    results = [topic.wait_for(each.id) for each in topic.publish_many(range(10))]
    assert {(price, zone) for price, zone, _ in results} == {(5, settings.TIME_ZONE)}, results
    assert len({client for *_, client in results}) == 2, results
    print(server.info("stats")["total_connections_received"] - before)

async def serve():
    async with get_async_client().topic(name).start(read_async, concurrency=2):
        await asyncio.to_thread(check)

with topic.start(read, concurrency=2):
    check()
asyncio.run(serve())
"""


def test_django_jobs_reuse_cache_connections_but_never_share_a_client(
    cluster: Cluster, topic: rrmq.Topic, redis_url: str
) -> None:
    command = [sys.executable, "-c", DJANGO_PROGRAM, cluster.urls[0], topic.name, redis_url]
    env = {**os.environ, "PYTHONPATH": str(ROOT / "packages/python/src")}
    assert subprocess.check_output(command, env=env, text=True, timeout=TIMEOUT).split() == ["2", "0"]
