"""The tasks of test_django_tasks.py."""

import asyncio
import os
import threading
from collections import Counter
from decimal import Decimal
from http import HTTPStatus
from typing import Any

from asgiref.sync import sync_to_async
from django.db import connection
from django.tasks import task

import rrmq
from rrmq.django.tasks import durable, options

calls: list[Any] = []
counts: Counter[str] = Counter()
release = threading.Event()


class DeclinedError(Exception):
    pass


@task
def echo(*args: object, **kwargs: object) -> object:
    calls.append(args)
    return [args, kwargs]


@task
async def echo_async(*args: object, **kwargs: object) -> object:
    await asyncio.sleep(0)
    return [args, kwargs]


@task(backend="other")
def declared_elsewhere() -> str:
    return "found"


def undeclared() -> None:
    calls.append("undeclared")


@task
def block() -> None:
    release.wait(60)


@task
async def block_async() -> None:
    try:
        await asyncio.Event().wait()
    finally:
        calls.append("cancelled")


def _misbehave(how: str) -> object:
    errors = {
        "error": DeclinedError("The card was declined."),
        "exit": SystemExit("The task exited."),
        "reject": rrmq.Reject("The order is gone."),
        "long": DeclinedError("é\n" * 5000),
        "forged": DeclinedError(
            "x\n    at worker w, which started at 2030-01-01T00:00:00Z and raised this.s\n"
        ),
    }
    if how in errors:
        raise errors[how]
    return {"object": object(), "nan": float("nan"), "large": "x" * 2**23}[how]


@task
def misbehave(how: str) -> object:
    return _misbehave(how)


@task
async def misbehave_async(how: str) -> object:
    return _misbehave(how)


@task(takes_context=True)
@options(max_failures=20, backoff_initial=0.001, backoff_max=0.001)
def flaky(context: Any, failures: int) -> object:
    if context.attempt <= failures:
        raise DeclinedError(f"Attempt {context.attempt} failed. {'x' * 1000}")
    return [context.task_result.id, context.attempt, len(context.task_result.errors)]


@task
@options(key="customer-{customer[id]}", dedup_id="{order}/{copy}")
def send_receipt(order: object, customer: dict[str, int], copy: int = 1) -> None:
    raise DeclinedError


@task
@options(dedup_id=lambda order, *_: order and f"{order}/1")
def archive(order: object, note: str = "") -> None:
    pass


@task
@options(cost=lambda text: {"tokens": len(text)})
def summarize(text: str) -> None:
    pass


@task
@options(dedup_id="all", dedup_until="started", on_duplicate="replace", delay=600)
def reindex(version: int) -> None:
    pass


@task(takes_context=True)
def fail_once(context: Any) -> object:
    counts[context.task_result.enqueued_at] += 1
    if counts[context.task_result.enqueued_at] == 1:
        raise DeclinedError
    return context.task_result.id


@task
@options(max_failures=3, backoff_initial=0.001)
def fail_briefly() -> None:
    raise DeclinedError("The card was declined.")


def note_dead(job: rrmq.DeadJob) -> None:
    calls.append(job.name)


def _charge(order: str) -> str:
    counts[order] += 1
    return f"charge-{order}"


@task(takes_context=True)
@options(max_failures=2, backoff_initial=0.001)
@durable
def fulfill(context: Any, order: str, *, fails: bool = False) -> object:
    charge = context.job.step("charge", _charge, order)
    if fails and context.attempt == 1:
        raise DeclinedError
    try:
        return [charge, context.job.wait_for_signal("packed", timeout=600)]
    except rrmq.SignalTimeout:
        return [charge, "late"]


@task(takes_context=True)
@options(max_failures=2, backoff_initial=0.001)
@durable
async def fulfill_async(context: Any, order: str, *, fails: bool = False) -> object:
    job = context.job
    charge, _ = await asyncio.gather(job.step("charge", sync_to_async(_charge), order), job.sleep("z", 0.01))
    if fails and context.attempt == 1:
        raise DeclinedError
    try:
        return [charge, await job.wait_for_signal("packed", timeout=600)]
    except rrmq.SignalTimeout:
        return [charge, "late"]


@task(takes_context=True)
@options(max_failures=2, backoff_initial=0.001)
def ship(context: Any, answer: str) -> None:
    try:
        context.job.step("ship", _misbehave, "error")
    except DeclinedError as error:
        calls.append(answer)
        raise (rrmq.RetryLater(0) if answer == "retry" else error) from None


@task(takes_context=True)
@options(max_failures=2, backoff_initial=0.001)
async def ship_async(context: Any, answer: str) -> None:
    try:
        await context.job.step("ship", _misbehave, "error")
    except DeclinedError as error:
        calls.append(answer)
        raise (rrmq.RetryLater(0) if answer == "retry" else error) from None


def _notify(context: Any) -> None:
    context.job.step("charge", int)
    if not release.is_set():
        context.job.wait_for_signal("packed")


@task(takes_context=True)
def notify(context: Any) -> None:
    _notify(context)


@task(takes_context=True)
@options(strict_steps=False)
def notify_by_name(context: Any) -> None:
    _notify(context)


def report_connection() -> list[int]:
    with connection.cursor() as cursor:
        cursor.execute("SELECT pg_backend_pid(), pg_sleep(0.02)")
        return [os.getpid(), cursor.fetchone()[0]]


for number in range(15):
    exec(f"@task\ndef query_{number}(): return report_connection()")
    exec(f"@task\nasync def query_async_{number}(): return await sync_to_async(report_connection)()")


@task
@options(dedup_id="{number}")
def invert(number: int) -> float:
    return 1 / number


@task(takes_context=True)
async def read_job(context: Any) -> object:
    return [context.job.key, context.job.priority] if hasattr(context, "job") else None


def _describe(outcomes: list[Any]) -> object:
    return ["ZeroDivision" in each.reason if isinstance(each, rrmq.JobFailed) else each for each in outcomes]


@task(takes_context=True, priority=100)
@options(key="acme")
@durable
def invert_all(context: Any) -> object:
    outcomes = context.job.call_many("invert", invert, [2, 0, 2], return_exceptions=True)
    return _describe([*outcomes, context.job.call("read", read_job, inherit=True)])


@task(takes_context=True, priority=100)
@options(key="acme")
@durable
async def invert_all_async(context: Any) -> object:
    outcomes = await context.job.call_many("invert", invert, [2, 0, 2], return_exceptions=True)
    return _describe([*outcomes, await context.job.call("read", read_job, inherit=True)])


@task
def read_discounts() -> dict[int, tuple[int, bytes]]:
    return {7: (300, b"a")}


@task
def read_keys() -> object:
    return {b"k": bytearray(b"a"), HTTPStatus.OK: 1}


@task(takes_context=True)
@durable
def sum_prices(context: Any) -> object:
    return {**context.job.step("sum", lambda: {"sum": Decimal("10")}), "unit": b"EUR"}


@task(takes_context=True)
@durable
def report_prices(context: Any) -> str:
    return repr([context.job.call("sum", sum_prices), context.job.call("keys", read_keys)])


@task
def read_price() -> Decimal:
    return Decimal("10")


@task(takes_context=True)
@durable
def quote(context: Any) -> str:
    return repr([context.job.call("discounts", read_discounts), context.job.call("price", read_price)])
