"""Waiting handlers give their SQLAlchemy sessions back to a pool of a real PostgreSQL server."""

import asyncio
from collections.abc import Awaitable, Callable, Iterator
from contextvars import ContextVar
from typing import Any

import pytest
from cluster import TIMEOUT
from postgres import Postgres, start_postgres
from sqlalchemy import create_engine, text
from sqlalchemy.ext.asyncio import AsyncSession, create_async_engine
from sqlalchemy.orm import Session

import rrmq

# The parents outnumber the 15 connections of a default pool.
PARENTS = range(1, 25)
CONCURRENCY = 3
POOLS = pytest.mark.parametrize(
    "pool",
    [{}, {"pool_size": CONCURRENCY, "max_overflow": 0}],
    ids=["default", "as large as the concurrency"],
)
current_session: ContextVar[Any] = ContextVar("current_session")


@pytest.fixture(scope="module")
def postgres() -> Iterator[Postgres]:
    with start_postgres() as postgres:
        yield postgres


@POOLS
def test_threaded_parents_and_children_share_a_pool(
    postgres: Postgres, topic: rrmq.Topic, pool: dict[str, int]
) -> None:
    engine = create_engine(f"postgresql+psycopg://postgres@/postgres?host={postgres.folder}", **pool)
    checked_out: list[int] = []

    def with_session(_: object, call_next: Callable[[], object]) -> object:
        with Session(engine) as session:
            current_session.set(session)
            return call_next()

    def handle(job: rrmq.Job[int]) -> Any:
        value = current_session.get().scalar(text("SELECT 7"))
        checked_out.append(engine.pool.checkedout())  # type: ignore[attr-defined]
        return job.call("child", topic, 0, max_failures=1) if job.body else value

    receipts = topic.publish_many(PARENTS, max_failures=1)
    with topic.start(handle, concurrency=CONCURRENCY, middleware=[with_session]):
        assert {topic.wait_for(each.id, timeout=TIMEOUT) for each in receipts} == {7}
    engine.dispose()
    assert max(checked_out) <= 2 * CONCURRENCY + 1


@POOLS
@pytest.mark.anyio
async def test_async_parents_and_children_share_a_pool(
    postgres: Postgres, async_topic: rrmq.AsyncTopic, pool: dict[str, int]
) -> None:
    engine = create_async_engine(f"postgresql+asyncpg://postgres@/postgres?host={postgres.folder}", **pool)
    checked_out: list[int] = []

    async def handle(job: rrmq.AsyncJob[int]) -> Any:
        def call(name: str) -> Awaitable[int]:
            return job.call(name, async_topic, 0, max_failures=1)

        async with AsyncSession(engine) as session:
            value = await session.scalar(text("SELECT 7"))
            checked_out.append(engine.pool.checkedout())  # type: ignore[attr-defined]
            return sum(await asyncio.gather(call("a"), call("b"))) if job.body else value

    receipts = await async_topic.publish_many(PARENTS, max_failures=1)
    async with async_topic.start(handle, concurrency=CONCURRENCY):
        assert {await async_topic.wait_for(each.id, timeout=TIMEOUT) for each in receipts} == {14}
    await engine.dispose()
    assert max(checked_out) <= 2 * CONCURRENCY + 1
