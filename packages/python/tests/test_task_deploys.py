"""Calls whose producer and worker run different releases of the application or of the SDK."""

import json
from collections import namedtuple
from dataclasses import dataclass, make_dataclass
from datetime import date, datetime, timedelta, timezone
from enum import Enum
from pathlib import Path
from typing import Annotated, Any, Literal
from uuid import UUID
from zoneinfo import ZoneInfo

import pytest
from cluster import TIMEOUT, until
from pydantic import (
    AfterValidator,
    BaseModel,
    BeforeValidator,
    Field,
    FutureDatetime,
    ImportString,
    PlainValidator,
    WrapValidator,
    create_model,
    model_validator,
)
from pydantic.dataclasses import dataclass as validated
from pydantic_core import PydanticCustomError
from released_calls import VALUES, describe

import rrmq
from rrmq._tasks.task import declared
from rrmq.testing import eager

OldPlan = Enum("OldPlan", "PRO")
NewPlan = Enum("NewPlan", "PRO TEAM")
Pair = namedtuple("Pair", "left right")


class Cat(BaseModel):
    kind: Literal["cat"] = "cat"


class Dog(BaseModel):
    kind: Literal["dog"] = "dog"


class Fox(BaseModel):
    kind: Literal["fox"] = "fox"


class Refund(BaseModel):
    id: int = Field(gt=100)
    reason: str


def wrap(kind: Any) -> Any:
    return create_model("Order", field=(kind, ...))


def upgrade(old: Any, new: Any, value: object) -> tuple[type, object]:
    """Returns a model with the old type of a field, and an instance that has the new type."""
    return wrap(old), wrap(new)(field=value)


def create_contact(*, is_validated: bool = False, **namespace: Any) -> Any:
    kind = make_dataclass("Contact", [("phone", Any)], namespace=namespace)
    return validated(kind) if is_validated else kind


class Lead(BaseModel):
    @model_validator(mode="before")
    @classmethod
    def read_phone(cls, fields: Any) -> Any:
        return {"phone": fields["phone"]}


def trim_phone(contact: Any) -> None:
    contact.phone.strip()


def create_sale(plan: type) -> Any:
    return create_model("Sale", id=(int, ...), plan=(plan, ...))


def deploy(topic: rrmq.Topic, kind: type, **options: Any) -> rrmq.Task[..., object]:
    def record(value: Any, fails: bool = False) -> object:
        if fails:
            raise TypeError("The task has a bug.")
        return repr(value)

    declared.clear()
    record.__annotations__["value"] = kind
    return topic.task(record, name="record", **options)


@pytest.fixture(autouse=True)
def short_snoozes(monkeypatch: pytest.MonkeyPatch) -> None:
    monkeypatch.setattr("rrmq._tasks.running.SNOOZE_SECONDS_MAX", 0.05)


@pytest.mark.parametrize(
    ("old", "value"),
    [
        (OldPlan, NewPlan.TEAM),
        (make_dataclass("Order", ["id"]), make_dataclass("Order", ["id", "note"])(1, None)),
        (create_model("User", __config__={"extra": "forbid"}), create_model("User", age=(int, 0))(age=1)),
        (make_dataclass("Order", ["id", "note"]), make_dataclass("Order", ["id"])(1)),
        (namedtuple("Pair", "left"), Pair(1, 2)),
        (make_dataclass("Pair", ["left", "right"]), Pair(1, 2)),
        (Cat | Dog, Fox()),
        (Refund, create_model("Credit", id=(int, 1), reason=(str, ""))()),
        (wrap(int), create_model("Order", other=(int, 1))()),
        upgrade(list[OldPlan], list[NewPlan], [NewPlan.PRO, NewPlan.TEAM]),
        upgrade(Literal["a"], Literal["a", "b"], "b"),
        upgrade(int, int | None, None),
        upgrade(int, str, "A-1"),
        upgrade(int, float, 1.5),
        upgrade(namedtuple("Pair", "left"), Pair, Pair(1, 2)),
        upgrade(tuple[int], tuple[int, int], (1, 2)),
        upgrade(Path, Path | None, None),
        upgrade(ZoneInfo, str, "Mars/Olympus"),
        upgrade(ImportString, str, "next_release.Exporter"),
        upgrade(list[Cat | dict[str, str]], list[Cat | Fox], [Cat(), Fox(kind="fox"), Cat()]),
        upgrade(Annotated[Cat | Dog, Field(discriminator="kind")], Fox, {}),
        upgrade(create_sale(OldPlan) | Refund, create_sale(NewPlan), {"id": 1, "plan": NewPlan.TEAM}),
        upgrade(Annotated[str, BeforeValidator(lambda it: it.strip())], str | None, None),
        upgrade(Annotated[str, PlainValidator(lambda it: it.strip())], int, 1),
        upgrade(Annotated[str, WrapValidator(lambda it, inner: inner(it.strip()))], int, 1),
        upgrade(Annotated[str, AfterValidator(lambda it: {"eu": "eu"}[it])], str, "us"),
        (Lead, create_model("Lead", mobile=(str, "1"))()),
        (create_contact(__post_init__=trim_phone), create_contact()(None)),
        (create_contact(__post_init__=lambda it: it.phone["home"]), create_contact()({"work": "1"})),
        (
            create_contact(is_validated=True, __post_init__=trim_phone),
            create_contact(is_validated=True)(None),
        ),
        upgrade(create_contact(__post_init__=trim_phone), dict[str, None], {"phone": None}),
    ],
)
def test_a_call_waits_for_a_worker_that_can_restore_it(
    jobs: rrmq.Topic, caplog: pytest.LogCaptureFixture, old: type, value: object
) -> None:
    id = deploy(jobs, type(value)).enqueue(value).id
    deploy(jobs, old)
    with rrmq.start_tasks()[0]:
        until(lambda: "accepts its arguments" in caplog.text)
    deploy(jobs, type(value))
    rrmq.start_tasks()
    assert jobs.wait_for(id, timeout=TIMEOUT) == repr(value)


# While this list has an error, the validators below raise it.
refusals: list[Exception] = []


def check(value: object) -> object:
    if refusals:
        raise refusals[0]
    return value


@dataclass
class Coupon:
    code: str

    def __post_init__(self) -> None:
        check(self.code)


Checked = Annotated[str, AfterValidator(check)]


class Voucher(BaseModel):
    code: Checked


class Slot(BaseModel):
    date: Checked


@pytest.mark.parametrize(
    ("value", "error"),
    [
        (Coupon("a"), ValueError("It has expired.")),
        (Coupon("a"), TypeError("It has expired.")),
        (Coupon("a"), IndexError("It has expired.")),
        (Voucher(code="a"), ValueError("It has expired.")),
        (Voucher(code="a"), TypeError("It has expired.")),
        (Voucher(code="a"), LookupError("It has expired.")),
        (Voucher(code="a"), PydanticCustomError("coupon_type", "It has expired.")),
        (wrap(Checked | Literal[0])(field="a"), ValueError("It has expired.")),
        (wrap(Slot | date)(field={"date": "a"}), ValueError("It has expired.")),
        (wrap(list[Voucher | Refund])(field=[{"code": "a"}]), ValueError("It has expired.")),
    ],
)
def test_a_value_that_a_validator_refuses_dies_at_once(
    jobs: rrmq.Topic, monkeypatch: pytest.MonkeyPatch, value: object, error: Exception
) -> None:
    id = deploy(jobs, type(value)).enqueue(value).id
    monkeypatch.setitem(globals(), "refusals", [error])
    rrmq.start_tasks()
    with pytest.raises(rrmq.JobFailed, match="not a valid call") as failure:
        jobs.wait_for(id, timeout=TIMEOUT)
    assert "It has expired" in failure.value.reason


def test_a_malformed_standard_value_dies_at_once(jobs: rrmq.Topic) -> None:
    task = deploy(jobs, UUID)
    rrmq.start_tasks()
    attributes = {"rrmq-types": '{"at":{"args":{"at":{"0":{"type":"UUID"}}}}}'}
    with pytest.raises(rrmq.JobFailed, match="not a valid call") as failure:
        jobs.publish_and_wait({"args": [1]}, name=task.name, attributes=attributes, timeout=TIMEOUT)
    assert "AttributeError" in failure.value.reason


def test_a_producer_gets_the_error_of_its_own_class(
    offline: rrmq.Topic, monkeypatch: pytest.MonkeyPatch
) -> None:
    coupon = Coupon("a")
    monkeypatch.setitem(globals(), "refusals", [KeyError("a")])
    with pytest.raises(KeyError):
        deploy(offline, Coupon).enqueue(coupon)


def test_an_expired_call_frees_its_key_and_its_id_for_the_correction(jobs: rrmq.Topic) -> None:
    kind = wrap(FutureDatetime | Literal["never"])
    task = deploy(jobs, kind, key="ann", dedup_id="ann")
    expires = datetime.now(timezone.utc) + timedelta(seconds=1)
    id = task.enqueue(kind(field=expires)).id
    until(lambda: datetime.now(timezone.utc) > expires)
    rrmq.start_tasks()
    with pytest.raises(rrmq.JobFailed, match="not a valid call"):
        jobs.wait_for(id, timeout=TIMEOUT)
    assert jobs.wait_for(task.enqueue(kind(field="never")).id, timeout=TIMEOUT) == "Order(field='never')"


def test_on_dead_does_not_wait_for_a_value_that_has_expired_since_the_failure(
    jobs: rrmq.Topic, monkeypatch: pytest.MonkeyPatch
) -> None:
    dead: list[rrmq.DeadCall] = []

    @jobs.task(name="redeem", on_dead=dead.append)
    def redeem(coupon: Coupon) -> None:
        monkeypatch.setitem(globals(), "refusals", [ValueError("It has expired.")])
        raise OSError("The shop is down.")

    redeem.enqueue(Coupon("a"))
    rrmq.start_tasks()
    assert until(lambda: dead)[0].args == ({"code": "a"},)


@pytest.mark.parametrize(
    ("name", "args", "types", "reason"),
    [
        ("record", [1, 2, 3], "{}", "positional arguments"),
        ("record", [2], '{"at":{"args":{"at":{"0":{"type":"OldPlan"}}}}}', "not a valid call"),
        ("unknown", [], "{}", "has no task"),
        ("moved", [], "{}", "If the task has moved"),
    ],
)
def test_nothing_waits_for_a_deploy_in_an_eager_test(
    offline: rrmq.Topic, client: rrmq.Client, name: str, args: list[int], types: str, reason: str
) -> None:
    deploy(offline, OldPlan)
    client.topic("other").task(name="moved")(check)

    @offline.task(name="parent")
    def parent() -> None:
        call = rrmq.Message({"args": args}, name=name, attributes={"rrmq-types": types})
        parent.job.call_many("children", offline, [call])

    with eager(), pytest.raises(Exception, match=reason):
        parent.enqueue()


def test_a_call_waits_for_a_worker_with_its_new_parameter(
    jobs: rrmq.Topic, caplog: pytest.LogCaptureFixture
) -> None:
    def record(value: int, note: str = "") -> str:
        return note

    id = jobs.task(record, name="record").enqueue(1, note="new").id
    deploy(jobs, int)
    with rrmq.start_tasks()[0]:
        until(lambda: "unexpected keyword argument 'note'" in caplog.text)
    declared.clear()
    jobs.task(record, name="record")
    rrmq.start_tasks()
    assert jobs.wait_for(id, timeout=TIMEOUT) == "new"


def test_on_dead_waits_for_a_worker_that_can_restore_the_call(
    jobs: rrmq.Topic, target: rrmq.Topic, client: rrmq.Client, caplog: pytest.LogCaptureFixture
) -> None:
    dead: list[rrmq.DeadCall] = []
    client.topics.ensure(jobs, max_failures=1, retention=600, copy_dead_to=target)
    id = deploy(jobs, NewPlan).enqueue(NewPlan.TEAM, fails=True).id
    with rrmq.start_tasks()[0], pytest.raises(rrmq.JobFailed, match="has a bug"):
        jobs.wait_for(id, timeout=TIMEOUT)
    deploy(jobs, OldPlan, on_dead=dead.append)
    with rrmq.start_tasks()[0]:
        until(lambda: "can restore its arguments" in caplog.text)
    deploy(jobs, NewPlan, on_dead=dead.append)
    rrmq.start_tasks()
    assert until(lambda: dead)[0].args == (NewPlan.TEAM,)


def test_an_unset_field_keeps_the_default_of_its_producer(jobs: rrmq.Topic) -> None:
    old, new = (create_model("Order", region=(str, each)) for each in ("eu", "us"))
    id = deploy(jobs, old).enqueue(old()).id
    deploy(jobs, new)
    rrmq.start_tasks()
    assert jobs.wait_for(id, timeout=TIMEOUT) == "Order(region='eu')"


def test_released_calls_run_and_new_calls_add_only_what_released_workers_ignore(jobs: rrmq.Topic) -> None:
    def read_shape(attributes: Any) -> object:
        return json.loads(attributes.get("rrmq-types", "{}")) | {"fieldsSet": None}

    task = jobs.task(describe, name="describe")
    rrmq.start_tasks()
    calls = json.loads(Path(__file__).with_name("released_calls.json").read_text())
    for value, old in zip(VALUES, calls, strict=True):
        assert jobs.publish_and_wait(old["body"], attributes=old["attributes"], timeout=TIMEOUT) == repr(
            value
        )
        new = jobs.message(task.enqueue(value).id)
        assert (new.body, read_shape(new.attributes)) == (old["body"], read_shape(old["attributes"]))
