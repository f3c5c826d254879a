"""Many calls of a task at once, tasks as follow-ups, and the arguments of dead calls."""

import asyncio
from collections.abc import Callable
from dataclasses import dataclass, field
from functools import wraps
from itertools import count, repeat
from typing import Any
from uuid import UUID

import pytest
from cluster import TIMEOUT, Cluster, until

import rrmq
from rrmq.testing import capture, eager

ID = UUID(int=7)


@dataclass
class Row:
    sensor: str
    value: int = 0
    tags: list[str] = field(default_factory=list)


def test_enqueue_many_gives_each_call_the_options_of_its_task(jobs: rrmq.Topic) -> None:
    @jobs.task(name="add", key="{tenant}", dedup_id="{number}", priority=7)
    def add(number: int, *, tenant: UUID) -> str:
        return f"{number} {tenant.int}"

    assert add.enqueue_many([], tenant=repeat(ID)) == []
    receipts = add.enqueue_many([*range(1500), 0], tenant=repeat(ID))
    assert [each.duplicate for each in receipts] == [False] * 1500 + [True]
    job = jobs.message(receipts[1499].id)
    assert (job.name, job.key, job.priority, job.body["args"]) == ("add", str(ID), 7, [1499])
    [delayed] = add.using(delay=600).enqueue_many([-1], tenant=[ID])
    assert jobs.message(delayed.id).state == "delayed"
    rrmq.start_tasks()
    assert jobs.wait_for(receipts[1].id, timeout=TIMEOUT) == "1 7"


def test_enqueue_many_gives_each_call_the_types_of_its_own_arguments(jobs: rrmq.Topic) -> None:
    @jobs.task(name="show")
    def show(value: UUID | str) -> str:
        return repr(value)

    values = [ID, str(ID), ID, str(ID)]
    receipts = show.enqueue_many(values)
    rrmq.start_tasks()
    assert [jobs.wait_for(each.id, timeout=TIMEOUT) for each in receipts] == list(map(repr, values))


@pytest.mark.parametrize(
    ("columns", "text"),
    [
        ([[1, 2]], "cannot take these arguments"),
        ([[1, 2], [3]], "same length"),
        ([[1, 2], "ab"], "itertools.repeat"),
        ([[1, 2], 3], "itertools.repeat"),
        ([count(), repeat(1)], "an iterable that ends"),
        ([], "an iterable that ends"),
        ([[1, 2], [3, object()]], "must be JSON values"),
        ([[1, 2], [3, float("nan")]], "Cannot send the argument 'b'"),
        ([[1, 2], [3, {4: 5}]], "would arrive as a string"),
    ],
)
def test_enqueue_many_publishes_nothing_if_a_call_is_invalid(
    offline: rrmq.Topic, columns: list[Any], text: str
) -> None:
    @offline.task(name="add")
    def add(a: int, b: int) -> None: ...

    with capture() as calls, pytest.raises((TypeError, ValueError), match=text):
        add.enqueue_many(*columns)
    assert calls == []


def test_enqueue_many_works_with_an_asyncio_client_in_any_thread(cluster: Cluster, jobs: rrmq.Topic) -> None:
    async def main() -> list[rrmq.Receipt]:
        async with rrmq.connect_async(cluster.urls) as client:

            @client.topic(jobs.name).task(name="log")
            async def log(number: int) -> None: ...

            in_thread = await asyncio.to_thread(log.enqueue_many, [1])
            return [*await in_thread, *await log.enqueue_many([2, 3]), *await log.aenqueue_many([4])]

    assert [jobs.message(each.id).body["args"] for each in asyncio.run(main())] == [[1], [2], [3], [4]]


def test_a_task_can_enqueue_its_successor_among_many_calls(jobs: rrmq.Topic) -> None:
    @jobs.task(name="poll", dedup_id="{feed}")
    def poll(feed: str) -> list[bool]:
        return [each.duplicate for each in poll.using(delay=600).enqueue_many(["b", feed, "b"])]

    rrmq.start_tasks()
    assert jobs.wait_for(poll.enqueue("a").id, timeout=TIMEOUT) == [False, False, True]


def declare_follow_up(topic: rrmq.Topic) -> tuple[rrmq.Task[[bool], None], list[object]]:
    shipped: list[object] = []

    @topic.task(name="ship", key="{order}")
    def ship(order: UUID, name: str) -> None:
        shipped.append((order, name, ship.job.key, ship.job.priority))

    @topic.task(name="pay")
    def pay(fails: bool) -> None:
        pay.job.publish(ship.using(priority=8), ID, name="Ada")
        if fails:
            raise ValueError("The card was declined.")

    return pay, shipped


def test_a_task_is_the_follow_up_of_a_job_only_if_that_completes(jobs: rrmq.Topic) -> None:
    pay, shipped = declare_follow_up(jobs)
    pay.enqueue_many([True, False])
    rrmq.start_tasks()
    assert until(lambda: shipped) == [(ID, "Ada", str(ID), 8)]
    assert [each.name for each in jobs.peek("ready")] == []


def test_eager_runs_a_task_that_is_a_follow_up(offline: rrmq.Topic) -> None:
    pay, shipped = declare_follow_up(offline)
    with eager(propagate=False) as calls:
        pay.enqueue_many([True, False])
    assert [each.name for each in calls] == ["pay", "pay", "ship"]
    assert shipped == [(ID, "Ada", str(ID), 8)]


def test_on_dead_reads_the_arguments_by_name(jobs: rrmq.Topic) -> None:
    dead: list[rrmq.DeadCall] = []

    @jobs.task(name="parse", on_dead=dead.append)
    def parse(document: UUID, pages: int = 1, **options: object) -> None:
        raise ValueError("The document is damaged.")

    parse.enqueue(ID)
    parse.enqueue(pages=2, document=ID, language="de")
    jobs.publish({"args": ["a", 2]}, name="parse")
    jobs.publish("not a call", name="parse")
    rrmq.start_tasks()
    until(lambda: len(dead) == 4)
    assert [each.arguments for each in dead] == [
        {"document": ID, "pages": 1},
        {"document": ID, "pages": 2, "language": "de"},
        {"document": "a", "pages": 2},
        {"pages": 1},
    ]


def test_on_dead_names_the_arguments_of_a_batch_task(offline: rrmq.Topic) -> None:
    dead: list[rrmq.DeadCall] = []

    @offline.batch_task(Row, name="insert", on_dead=dead.append)
    def insert(calls: list[rrmq.Call[Row]]) -> None:
        raise rrmq.Reject("The sensor is unknown.")

    with eager(propagate=False):
        insert.enqueue_many(["roof"])
    assert [each.arguments for each in dead] == [{"sensor": "roof", "value": 0}]


def test_on_dead_does_not_misname_the_arguments_behind_a_decorator(offline: rrmq.Topic) -> None:
    dead: list[rrmq.DeadCall] = []

    def with_session(function: Callable[..., None]) -> Callable[..., None]:
        return wraps(function)(lambda *args, **kwargs: function("session", *args, **kwargs))

    @offline.task(name="save", on_dead=dead.append)
    @with_session
    def save(session: str, order: int, note: str) -> None:
        raise ValueError("The order is closed.")

    with eager(propagate=False):
        save.enqueue(42, note="late")
    assert [each.arguments for each in dead] == [{"note": "late"}]


def test_on_dead_names_the_arguments_whose_positions_a_decorator_cannot_shift(offline: rrmq.Topic) -> None:
    dead: list[rrmq.DeadCall] = []

    def save(session: str, order: int, note: str = "", copies: int = 1) -> None:
        raise ValueError("The order is closed.")

    def send(order: int, note: str = "", copies: int = 1, *, session: str) -> None:
        raise ValueError("The order is closed.")

    @wraps(save)
    def with_own_parameters(order: int, note: str) -> None:
        save("session", order, note)

    @wraps(send)
    def with_keyword(*args: Any, **kwargs: Any) -> None:
        send(*args, **kwargs, session="session")

    @wraps(send)
    def with_other_names(number: int, text: str) -> None:
        send(number, text, session="session")

    @wraps(send)
    def with_option(order: int, note: str, *, trace: bool = False) -> None:
        send(order, note, session="session")

    wrappers: list[Callable[..., None]] = [with_own_parameters, with_keyword, with_other_names, with_option]
    tasks = [offline.task(name=f"task-{at}", on_dead=dead.append)(each) for at, each in enumerate(wrappers)]
    with eager(propagate=False):
        for task in tasks:
            task.enqueue(42, "late")
    assert [each.arguments for each in dead] == [
        *[{"order": 42, "note": "late", "copies": 1}] * 2,
        {"number": 42, "text": "late"},
        {"order": 42, "note": "late", "copies": 1, "trace": False},
    ]
