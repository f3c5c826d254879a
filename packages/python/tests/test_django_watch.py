"""Watching the result of a Django task."""

import pytest

pytest.importorskip("django.tasks")

from cluster import TIMEOUT
from django.db import transaction
from test_django_tasks import IMMEDIATE, App, app, project

from rrmq.django.tasks import awatch, watch

__all__ = ["app", "project"]


def test_a_result_from_before_a_commit_can_be_watched_after_it(app: App) -> None:
    with transaction.atomic(using="orders"):
        result = app.tasks.echo.enqueue(1)
    statuses = watch(result, timeout=TIMEOUT)
    assert next(statuses).state == "ready"
    app.start()
    assert [*statuses][-1].result == [(1,), {}]


@pytest.mark.anyio
async def test_a_coroutine_watches_a_result_in_another_queue(app: App) -> None:
    app.configure(queues=("default", "slow"))
    id = (await app.tasks.echo.using(queue_name="slow").aenqueue(2)).id
    app.start("slow")
    result = await app.tasks.echo.aget_result(id)
    assert [each async for each in awatch(result, timeout=TIMEOUT)][-1].result == [(2,), {}]


def test_only_a_result_of_this_backend_can_be_watched(app: App) -> None:
    with pytest.raises(TypeError, match="Expected a result"):
        watch(app.tasks.echo.enqueue().id)
    app.configure(path=IMMEDIATE)
    with pytest.raises(TypeError, match="has no job to watch"):
        watch(app.tasks.echo.enqueue())
