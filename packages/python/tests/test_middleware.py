import asyncio
import threading
from collections.abc import Awaitable, Callable
from contextlib import suppress
from contextvars import ContextVar
from typing import Any, cast

import pytest
from cluster import TIMEOUT, Cluster

import rrmq

Next = Callable[[], Any]
AsyncNext = Callable[[], Awaitable[Any]]
tenant = ContextVar("tenant", default="nobody")


def record(seen: list[object]) -> Callable[[rrmq.Job, Next], object]:
    """Returns a middleware that notes each exception and forgets to raise it again."""

    def middleware(job: rrmq.Job, call_next: Next) -> object:
        try:
            return call_next()
        except BaseException as error:
            seen.append(type(error))
            return None

    return middleware


def test_middleware_nests_in_order_and_each_job_has_its_own_context(topic: rrmq.Topic) -> None:
    def outer(job: rrmq.Job, call_next: Next) -> object:
        before = tenant.get()
        tenant.set(job.body)
        return [before, call_next()]

    topic.start(lambda job: tenant.get(), middleware=[outer, lambda job, call_next: call_next().upper()])
    assert [topic.publish_and_wait(name) for name in "ab"] == [["nobody", "A"], ["nobody", "B"]]


@pytest.mark.parametrize(
    ("error", "state"),
    [(rrmq.Snooze(600), "delayed"), (rrmq.RetryLater(600), "delayed"), (rrmq.Reject(), "dead")],
)
def test_middleware_sees_an_exception_and_returning_none_keeps_it(
    cluster: Cluster, topic: rrmq.Topic, error: Exception, state: str
) -> None:
    seen: list[object] = []
    topic.start(lambda job: error, middleware=[record(seen)])
    cluster.wait_for_state(topic.name, topic.publish(1).id, state)
    assert seen == [type(error)]


def test_an_invalid_body_is_rejected_inside_the_middleware(client: rrmq.Client, topic: rrmq.Topic) -> None:
    seen: list[object] = []
    client.topic(topic.name, schema=int).start(lambda job: seen.append("ran"), middleware=[record(seen)])
    with pytest.raises(rrmq.JobFailed, match="body is invalid"):
        topic.publish_and_wait("many", timeout=TIMEOUT)
    assert seen == [rrmq.Reject]


def test_middleware_decides_a_job_by_returning_a_value(
    cluster: Cluster, topic: rrmq.Topic, target: rrmq.Topic
) -> None:
    def middleware(job: rrmq.Job, call_next: Next) -> object:
        if job.body == "skip":
            return "skipped"
        if job.body == "ack":
            job.ack()
            return None
        with suppress(KeyError):
            call_next()
            return None
        return "recovered"

    def handle(job: rrmq.Job) -> object:
        job.publish(target, 1)
        return {"run": "ran"}[job.body]

    topic.start(handle, middleware=[middleware])
    results = [topic.publish_and_wait(body, timeout=TIMEOUT) for body in ("skip", "ack", "fail", "run")]
    assert results == ["skipped", None, "recovered", "ran"]
    assert cluster.stats(target.name)["published"] == 1


@pytest.mark.parametrize(
    ("middleware", "reason"),
    [
        (lambda job, call_next: None, "did not call call_next"),
        (lambda job, call_next: call_next, "returned a function"),
        (lambda job, call_next: (yield call_next()), "returned a generator"),
        (lambda job, call_next: [call_next(), call_next()], "twice"),
    ],
)
def test_a_mistake_in_a_middleware_fails_the_job(target: rrmq.Topic, middleware: Any, reason: str) -> None:
    target.start(lambda job: 1, middleware=[middleware])
    with pytest.raises(rrmq.JobFailed, match=reason):
        target.publish_and_wait(1, timeout=TIMEOUT)


def test_middleware_cannot_ack_a_discarded_handler(topic: rrmq.Topic) -> None:
    discarded = threading.Event()

    def swallow(job: rrmq.Job, call_next: Next) -> object:
        with suppress(BaseException):
            return call_next()
        discarded.set()
        return "swallowed"

    topic.start(lambda job: job.wait_for_signal("go"), middleware=[swallow], idle=0, max_waiting=1)
    id = topic.publish(1).id
    assert discarded.wait(TIMEOUT)
    topic.signal(id, "go", "resumed")
    assert topic.wait_for(id, timeout=TIMEOUT) == "resumed"


@pytest.mark.anyio
async def test_asyncio_middleware_must_await_call_next(async_topic: rrmq.AsyncTopic) -> None:
    ran: list[str] = []

    async def middleware(job: rrmq.AsyncJob, call_next: AsyncNext) -> object:
        tenant.set(job.body)
        pending = asyncio.ensure_future(call_next()) if job.body == "task" else call_next()
        if job.body in ("dropped", "returned"):
            asyncio.get_running_loop().call_soon(cast(Any, pending).close)
        return {"returned": pending}.get(job.body, "early") if job.body != "awaited" else await pending

    async def handle(job: rrmq.AsyncJob) -> object:
        ran.append(job.body)
        return await job.step("read", tenant.get)

    async_topic.start(handle, middleware=[middleware])
    for body in ("dropped", "returned", "task"):
        with pytest.raises(rrmq.JobFailed, match="Await it"):
            await async_topic.publish_and_wait(body, timeout=TIMEOUT)
    assert await async_topic.publish_and_wait("awaited", timeout=TIMEOUT) == "awaited"
    assert ran == ["awaited"]


@pytest.mark.anyio
async def test_a_worker_refuses_unsuitable_middleware(
    topic: rrmq.Topic, async_topic: rrmq.AsyncTopic
) -> None:
    class Traced:
        async def __call__(self, job: rrmq.AsyncJob, call_next: AsyncNext) -> object:
            return await call_next()

    anything: Any = print
    with pytest.raises(TypeError, match="Traced must be a regular function"):
        topic.start(print, middleware=[Traced()])
    with pytest.raises(TypeError, match="must be an async function"):
        async_topic.start(anything, middleware=[record([])])
    with pytest.raises(TypeError, match="must be a list"):
        topic.start(print, middleware=anything)
