"""The types in which the arguments of a task arrive."""

import random
import sys
from collections.abc import Sequence
from dataclasses import dataclass, field
from datetime import date, datetime, time, timedelta, timezone
from decimal import Decimal
from enum import Enum, Flag, IntEnum
from typing import Annotated, Any, Generic, Literal, NamedTuple, NewType, TypedDict, TypeVar
from unittest.mock import patch
from uuid import UUID, uuid4
from zoneinfo import ZoneInfo

import pytest
from cluster import TIMEOUT
from pydantic import AwareDatetime, BaseModel, Field, SecretStr, create_model
from typing_extensions import TypeAliasType

import rrmq
from rrmq.testing import capture, eager

T = TypeVar("T")
ID = UUID(int=7)
NOW = datetime(2027, 1, 2, 3, 4, 5, 6, timezone.utc)


class Plan(str, Enum):
    PRO = "pro"


Level = IntEnum("Level", "LOW HIGH")
Access = Flag("Access", "READ WRITE")
Size = Enum("Size", {"A4": (210, 297)})
UserId = NewType("UserId", UUID)
Plans = TypeAliasType("Plans", list[Plan])


@dataclass(frozen=True)
class Line:
    price: Decimal
    plan: "Plan | None" = None
    parts: list["Line"] = field(default_factory=list)


class SpecialLine(Line): ...


@dataclass
class Box(Generic[T]):
    item: T


@dataclass
class Cents:
    amount: int

    def __post_init__(self) -> None:
        self.amount *= 100


class User(BaseModel):
    id: UUID = Field(alias="userId")
    password: SecretStr = SecretStr("secret")


class Admin(User): ...


class Point(NamedTuple):
    day: date
    plan: Plan


class Row(TypedDict):
    plan: Plan


def send(topic: rrmq.Topic, annotation: object, value: object) -> Any:
    received = []

    def take(value: Any) -> None:
        received.append(value)

    take.__annotations__ = {"value": annotation}
    task = topic.task(take, name=uuid4().hex)
    with eager():
        task.enqueue(value)
        task.enqueue(value=value)
    assert received[0] == received[1]
    return received[0]


@pytest.mark.parametrize(
    ("annotation", "value"),
    [
        (UUID, ID),
        (UUID, str(ID)),
        (UserId, ID),
        (str | UUID, ID),
        (list[UUID | str | None], [ID, str(ID), None] * 5),
        (Sequence[UUID], [UUID(int=each) for each in range(2000)]),
        (date | datetime, NOW),
        (date | datetime, NOW.date()),
        (AwareDatetime, NOW),
        (tuple[time, timedelta], (time(7), timedelta(days=1, microseconds=1))),
        (Annotated[Decimal, "price"], Decimal("1.10")),
        (list[time], [time(7, tzinfo=ZoneInfo("Europe/Berlin")), time(8)] * 5),
        (Any, {(1, 2)}),
        (Plan, Plan.PRO),
        (Plan, "pro"),
        (Literal[Plan.PRO], Plan.PRO),
        (Plans, [Plan.PRO, "pro"]),
        (Level, Level.HIGH),
        (Access, Access.READ | Access.WRITE),
        (Size, Size.A4),
        (set[Plan], {Plan.PRO}),
        (dict[UUID, Plan], {ID: Plan.PRO}),
        (dict[Plan, date], {Plan.PRO: NOW.date()}),
        (dict[str, Any], {"id": ID, "text": str(ID)}),
        (Line, Line(Decimal(1), parts=[Line(Decimal(2), Plan.PRO)])),
        (list[Line], [Line(Decimal(1)), Line(Decimal(2), Plan.PRO)] * 500),
        (Box[Plan], Box(Plan.PRO)),
        (User | Admin, Admin(userId=ID, password=SecretStr("own"))),
        (User, {"userId": str(ID)}),
        (Point, Point(NOW.date(), Plan.PRO)),
        (Row, {"plan": Plan.PRO}),
        ("list[Plan | Missing]", [Plan.PRO]),
        ("missing.UUID", ID),
    ],
)
def test_an_argument_arrives_as_it_was_passed(offline: rrmq.Topic, annotation: object, value: object) -> None:
    received = send(offline, annotation, value)
    assert (received, repr(received)) == (value, repr(value))


@pytest.mark.parametrize("annotation", [Any, list[str], "Missing"])
def test_undeclared_tuples_and_string_enums_arrive_as_json(offline: rrmq.Topic, annotation: object) -> None:
    assert repr(send(offline, annotation, (Plan.PRO, Level.LOW))) == "['pro', 1]"


@pytest.mark.parametrize(
    ("annotation", "value", "text"),
    [
        (str, ID, "cannot take a value of type UUID"),
        (Any, object(), "cannot take a value of type object"),
        ("Missing", User(userId=ID), "does not name User"),
        (Line, SpecialLine(Decimal(1)), "does not name SpecialLine"),
        (float, float("nan"), "the argument 'value'"),
        (dict[int, str], {1: "a"}, "the argument 'value' .* list of pairs"),
        (timedelta, timedelta.max, "Round it"),
        (Cents, Cents(1), "Cents.amount would reach"),
        (list[UUID | str], [ID, ""] * 1000, "items differ in type"),
    ],
)
def test_an_argument_that_would_change_is_refused(
    offline: rrmq.Topic, annotation: object, value: object, text: str
) -> None:
    with pytest.raises((TypeError, ValueError), match=text):
        send(offline, annotation, value)


def test_dataclasses_need_no_pydantic(offline: rrmq.Topic) -> None:
    with patch.dict(sys.modules, pydantic=None, pydantic_core=None):
        assert send(offline, Line, Line(Decimal(1))) == Line(Decimal(1))


@pytest.mark.skipif(sys.version_info < (3, 14), reason="Annotations are lazy since Python 3.14.")
def test_a_lazy_annotation_may_be_unresolvable(offline: rrmq.Topic) -> None:
    names: dict[str, Any] = {"__name__": __name__, "Plan": Plan}
    exec("def take(id: Missing, *plans: Plan | Missing, **more: list[Plan]) -> Missing: ...", names)
    with capture() as calls:
        offline.task(key="{id}")(names["take"]).enqueue(ID, Plan.PRO, Plan.PRO, old=[Plan.PRO])
    assert repr((calls[0].args, calls[0].kwargs)) == repr(((ID, Plan.PRO, Plan.PRO), {"old": [Plan.PRO]}))


def test_types_travel_outside_the_body_and_select_only_declared_classes(
    jobs: rrmq.Topic, client: rrmq.Client, monkeypatch: pytest.MonkeyPatch
) -> None:
    @jobs.task(name="describe")
    @rrmq.periodic(every=3600, args=[ID])
    def describe(id: UUID | str) -> str:
        return type(id).__name__

    stored = jobs.message(describe.using(attributes={"tenant": "a"}).enqueue(ID).id)
    assert (stored.body, stored.attributes["tenant"]) == ({"args": [str(ID)], "kwargs": {}}, "a")
    rrmq.start_tasks()
    ids = [
        stored.id,
        client.schedules.run(client.schedules.list(jobs)[0].name),
        jobs.publish(stored.body, name="describe").id,
        describe.using(attributes=stored.attributes).enqueue("text").id,
    ]
    assert [jobs.wait_for(id, timeout=TIMEOUT) for id in ids] == ["UUID", "UUID", "str", "str"]
    # Only the second call could be valid for a newer worker, so the first does not wait for one.
    for types, seconds in (("[", 900), (stored.attributes["rrmq-types"].replace("UUID", "Cents"), 0)):
        monkeypatch.setattr("rrmq._tasks.runner.UNKNOWN_TASK_SECONDS", seconds)
        with pytest.raises(rrmq.JobFailed, match="not a valid call"):
            jobs.publish_and_wait(
                stored.body, name="describe", attributes={"rrmq-types": types}, timeout=TIMEOUT
            )


def test_thousands_of_partial_updates_keep_their_set_fields(offline: rrmq.Topic) -> None:
    fields: dict[str, Any] = {f"field_{at}": (int | None, None) for at in range(10)}
    update: Any = create_model("Update", **fields)
    draw = random.Random(1)
    changes = [{name: None for name in fields if draw.random() < 0.5} for _ in range(3000)]
    received = send(offline, list[update], [update(**each) for each in changes])
    assert [each.model_dump(exclude_unset=True) for each in received] == changes
