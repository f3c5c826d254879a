"""A step, a child and a job return the value that they were given."""

import enum
import json
import sys
import traceback
import uuid
from collections.abc import Callable
from dataclasses import dataclass, field
from datetime import date, datetime, time, timedelta, timezone
from decimal import Decimal
from functools import partial
from importlib.util import find_spec, module_from_spec
from pathlib import Path
from typing import Any, Literal, NamedTuple
from zoneinfo import ZoneInfo

import pydantic
import pytest
from cluster import TIMEOUT
from pydantic import BaseModel, ConfigDict, Field, SecretStr, field_serializer, field_validator

import rrmq
from rrmq._common.json import check_depth
from rrmq._common.schema import Schema, to_json
from rrmq._messages.result_reader import read_result
from rrmq._messages.result_writer import encode_result
from rrmq.testing import eager, run_handler

PARIS = ZoneInfo("Europe/Paris")
PRICE = Decimal("10.50")


class Plan(enum.Enum):
    FREE = (0, "free")
    PAID = (1, "paid")


class Level(enum.IntEnum):
    LOW = 0


class Point(NamedTuple):
    x: Decimal


class Line(BaseModel):
    price: Decimal
    extras: dict[str, Any] = {}


@dataclass(frozen=True)
class Order:
    plan: Plan
    levels: dict[Level, Point]
    lines: list[Line] = field(default_factory=list)


@dataclass
class Cents:
    amount: int

    def __post_init__(self) -> None:
        self.amount *= 100


ORDER = Order(Plan.PAID, {Level.LOW: Point(PRICE)}, [Line(price=PRICE, extras={"tax": PRICE})])


def load_order() -> "Order":
    return ORDER


# Release 0.1.0 has stored these values.
STORED = [
    [PRICE, "10.50", Decimal("NaN"), uuid.UUID(int=1), date(2030, 1, 2), time(3, 4, tzinfo=PARIS)],
    [datetime(2030, 1, 2), datetime(2030, 1, 2, tzinfo=timezone.utc)],
    [datetime(2030, 10, 27, 2, 30, fold=fold, tzinfo=PARIS) for fold in (0, 1)],
    {7: (1, ()), 1.5: [(PRICE,)], None: 1, True: 2, "8": 3},
]
REFUSED = [
    [{1}, frozenset({(1, PRICE)}), b"\xff", bytearray(b"a")],
    [timedelta.max, timedelta(microseconds=-1)],
    {uuid.UUID(int=1): PRICE, (1, 2): {date(2030, 1, 2): 1}},
]


@pytest.mark.parametrize("value", [*STORED, *REFUSED, {1: "a", "1": "b"}], ids=str)
def test_a_step_and_a_child_return_their_value_on_every_run(value: object) -> None:
    seen: set[str] = set()

    def handle(job: rrmq.Job) -> object:
        values = [job.step("a", lambda: value), job.call("b", "run", 1), *job.call_many("c", "fixed", [1])]
        seen.update(map(repr, values))
        return value

    outcome = run_handler(handle, children={"run": lambda job: value, "fixed": value}, resume=True)
    assert seen == {repr(value)} == {repr(outcome.result)}


def test_the_json_stays_as_it_was_beside_the_types() -> None:
    assert encode_result({"a": [1, None]}) == (b'{"a":[1,null]}', {})
    for value in [*STORED, ORDER]:
        encoded = encode_result(value)
        assert (encoded.data, list(encoded.fields)) == (to_json(value), ["resultTypes"])
    assert all(list(encode_result(each).fields) == ["resultTypes"] for each in REFUSED)


@pytest.mark.parametrize("function", [load_order, partial(load_order), partial(Cents, 5)])
def test_a_return_annotation_restores_classes(function: Callable[[], object]) -> None:
    outcome = run_handler(lambda job: repr(job.step("a", function)), resume=True)
    assert outcome.result == repr(function())


def test_a_class_without_an_annotation_keeps_its_standard_types() -> None:
    value = [Line(price=PRICE), Point(PRICE), Cents(1), Level.LOW]
    outcome = run_handler(lambda job: repr(job.step("a", lambda: value)))
    assert outcome.result == repr([{"price": PRICE, "extras": {}}, (PRICE,), {"amount": 100}, Level.LOW])


class Risk(enum.Enum):
    HIGH = "high"


class Patch(BaseModel):
    name: str | None = None
    email: str | None = Field(default=None, alias="eMail")


@dataclass
class Upload:
    path: Path


class Form(BaseModel):
    patches: list[Patch]
    upload: Upload
    secret: SecretStr
    extras: dict[Any, Any] = {}


class Choice(BaseModel):
    reason: Literal["stop"]


class Completion(BaseModel):
    model_config = ConfigDict(extra="allow")
    choices: list[Choice]
    price: Decimal


class Money(BaseModel):
    amount: int


class Bill(BaseModel):
    total: Money

    @field_serializer("total")
    def _write(self, total: Money) -> object:
        return {"amount": total.amount * 100}

    @field_validator("total", mode="before")
    @classmethod
    def _read(cls, total: Any) -> object:
        return {"amount": total["amount"] // 100} if isinstance(total, dict) else total


DURATIONS = [
    timedelta(hours=1),
    timedelta(days=400, microseconds=50),
    timedelta(microseconds=-5),
    timedelta(),
]
EXTRAS = {"all": [Risk.HIGH, Plan.PAID, *DURATIONS], Risk.HIGH: 1, Level.LOW: 2}
FORM = Form(patches=[Patch(name="a"), Patch(eMail=None)], upload=Upload(Path("a")), secret=SecretStr("a"))
MODELS = [
    Patch(name="Ann"),
    FORM,
    FORM.model_copy(update={"extras": EXTRAS}),
    Bill(total=Money(amount=2)),
]


@pytest.mark.parametrize("model", MODELS, ids=lambda each: type(each).__name__)
def test_a_model_keeps_its_values_and_its_set_fields(model: BaseModel) -> None:
    def load() -> Patch | Form | Bill:
        return model  # type: ignore[return-value]

    def describe(each: BaseModel) -> str:
        return repr([each, each.model_dump(exclude_unset=True, warnings=False)])

    assert run_handler(lambda job: describe(job.step("a", load)), resume=True).result == describe(model)
    assert describe(read_result(encode_result(model).to_response(), None, [load])) == describe(model)


def test_a_schema_decides_the_set_fields_and_converts_the_fields_of_a_dataclass() -> None:
    for value in (Patch(name="Ann"), FORM, Upload(Path("a"))):
        schema = Schema(type(value))
        restored = read_result(encode_result(value, schema.dump(value)).to_response(), schema)
        assert restored == value
        loaded = schema.load(schema.dump(value))
        assert getattr(restored, "model_fields_set", None) == getattr(loaded, "model_fields_set", None)


def read_as(kind: Any, value: object) -> Any:
    def load() -> None: ...

    load.__annotations__["return"] = kind
    return read_result(encode_result(value).to_response(), None, [load], pytest.fail)


def define_receipt(**kinds: Any) -> Any:
    fields: dict[str, Any] = {name: (kind, ...) for name, kind in kinds.items()}
    return pydantic.create_model("Receipt", **fields)


def test_the_model_of_the_reader_decides_the_types_of_its_fields() -> None:
    written = define_receipt(risk=str, amount=str)(risk="high", amount="10")
    kind = define_receipt(risk=Risk, amount=Decimal)
    for receipt in (read_as(kind, written), read_result(encode_result(written).to_response(), Schema(kind))):
        assert (receipt.risk, receipt.amount) == (Risk.HIGH, Decimal(10))
    assert read_as(define_receipt(risk=str, amount=Money), written) == {"risk": "high", "amount": "10"}


def test_a_field_that_needs_its_json_form_leaves_the_others_their_types() -> None:
    class Delivery(BaseModel):
        day: date
        meta: dict[str, Any]
        log: dict[str, Any]

        @field_validator("log", mode="before")
        @classmethod
        def count(cls, log: dict[str, Any]) -> object:
            log["checks"].append(1)
            return log

        @field_validator("day", mode="before")
        @classmethod
        def parse(cls, text: str) -> date:
            return date.fromisoformat(text)

    day = date(2027, 1, 1)
    stored = encode_result({"day": day, "meta": {"price": PRICE}, "log": {"checks": [], "on": day}})
    read = read_result(stored.to_response(), Schema(Delivery), [])
    assert (read.day, read.meta, read.log) == (day, {"price": PRICE}, {"checks": [1], "on": day})


def test_the_order_of_a_set_does_not_cost_a_model_its_types() -> None:
    class Tagged(BaseModel):
        meta: dict[str, Any]

    stored = encode_result(Tagged(meta={"price": PRICE, "tags": {1, 2, 3}})).to_response()
    # Another process can store a set in an order that this one does not reproduce.
    stored["result"]["meta"]["tags"] = [3, 2, 1]

    def load() -> Any: ...

    load.__annotations__["return"] = Tagged
    assert read_result(stored, None, [load]).meta == {"price": PRICE, "tags": {1, 2, 3}}


def test_the_order_of_a_set_does_not_matter_in_a_root_model_or_under_any_key() -> None:
    value = {True: {"price": PRICE, "tags": {1, 2, 3}}}
    stored = encode_result(value).to_response()
    stored["result"]["true"]["tags"] = [3, 2, 1]
    assert read_result(stored, Schema(pydantic.RootModel[dict[bool, Any]]), []).root == value


def test_a_set_that_is_read_as_a_list_keeps_its_stored_order() -> None:
    stored = {**encode_result({1, 2, 3}).to_response(), "result": [3, 2, 1]}
    assert read_result(stored, Schema(list[int]), []) == [3, 2, 1]


def test_an_invalid_model_becomes_a_dictionary_at_every_level() -> None:
    choices = [Choice.model_construct(reason=None), Choice(reason="stop")]
    restored = read_as(Completion, Completion.model_construct(choices=choices, price=PRICE))
    assert restored == {"choices": [{"reason": None}, {"reason": "stop"}], "price": PRICE}


def test_a_model_without_an_annotation_keeps_its_enums_and_durations() -> None:
    line = Line(price=PRICE, extras={"a": EXTRAS})
    outcome = run_handler(lambda job: repr(job.step("a", lambda: line)["extras"]))
    assert outcome.result == repr({"a": EXTRAS})


@pytest.mark.parametrize("name", ["model", "dataclass"])
def test_a_class_that_no_longer_fits_becomes_a_dictionary(name: str) -> None:
    def load() -> Money | Cents:
        raise NotImplementedError

    types = {"python": {f"{name}:old.{'Money' if name == 'model' else 'Cents'}": [0]}}
    assert read_result({"result": {"sum": 1}, "resultTypes": types}, None, [load]) == {"sum": 1}


@dataclass
class Invite:
    email: str
    code: str = field(init=False)

    def __post_init__(self) -> None:
        self.code = uuid.uuid4().hex


@dataclass
class Session:
    user: str

    def __post_init__(self) -> None:
        self.token = uuid.uuid4().hex


@pydantic.dataclasses.dataclass
class Invoice:
    net: int

    def __post_init__(self) -> None:
        self.gross = self.net * 2


def test_a_dataclass_invents_no_attribute() -> None:
    invite = Invite("a")
    assert read_as(Invite, invite) == invite
    assert read_as(Session, Session("a")) == {"user": "a"}
    assert read_as(Invoice, Invoice(5)) == {"net": 5}
    kind = define_receipt(session=Session)
    assert read_as(kind, kind(session=Session("a"))) == {"session": {"user": "a"}}


def test_a_schema_runs_the_post_init_of_a_dataclass() -> None:
    assert read_result(encode_result(Invoice(5)).to_response(), Schema(Invoice)).gross == 10


class Span(timedelta):
    """Divides only by its own kind, and can have months, as the durations of Pendulum do."""

    months = 0

    def __floordiv__(self, other: Any) -> Any:
        return other.months


def test_a_subclass_of_timedelta_is_stored_unless_it_has_months() -> None:
    span = Span(days=30)
    assert read_result(encode_result(span).to_response()) == timedelta(days=30)
    span.months = 1
    with pytest.raises(ValueError, match="cannot hold the months"):
        encode_result(span)


def test_an_enum_needs_no_annotation() -> None:
    outcome = run_handler(lambda job: job.step("a", lambda: [Plan.PAID])[0] is Plan.PAID, resume=True)
    assert outcome.result is True


def test_an_ambiguous_enum_stops_only_a_handler_that_uses_it() -> None:
    kinds: list[Any] = [enum.Enum("Twin", "PAID") for _ in range(2)]

    def handle(job: rrmq.Job) -> object:
        return job.step("a", lambda: {"id": 1, "plan": kinds[0].PAID})[job.body] == 1

    assert run_handler(handle, "id").result is True
    assert "name it in the return annotation" in str(run_handler(handle, "plan").reason)


@pytest.mark.parametrize("name", ["enum", "dataclass", "model", "namedtuple"])
def test_a_result_cannot_import_a_module(name: str) -> None:
    fields = json.loads(f'{{"result":[],"resultTypes":{{"python":{{"{name}:this.Order":[0]}}}}}}')
    assert read_result(fields) in ([], ())
    assert "this" not in sys.modules


USES: list[Any] = [bool, str, len, iter, hash, lambda x: x.ok, lambda x: x == 1, lambda x: 1 + x, json.dumps]
USES += [lambda x: f"{x=}", lambda x: str({"a": x}), lambda x: repr(x)]


@pytest.mark.parametrize("use", USES)
def test_any_use_of_a_missing_value_makes_a_dead_letter(use: Callable[[Any], object]) -> None:
    def handle(job: rrmq.Job) -> None:
        value = job.step("charge", object)
        try:
            use(value)
        except BaseException:
            return

    outcome = run_handler(handle)
    assert (outcome.state, outcome.steps["charge"].phase) == ("dead", "completed")
    assert "Stop using or returning the value" in str(outcome.reason)


def test_a_tool_that_prints_local_variables_does_not_use_a_missing_value() -> None:
    def handle(job: rrmq.Job) -> object:
        upload = Upload(job.step("charge", lambda: Path("a")))
        [frame] = traceback.StackSummary.extract(
            traceback.walk_stack(sys._getframe()), limit=1, capture_locals=True
        )
        return upload and (frame.locals or {})["upload"]

    assert run_handler(handle).result == "Upload(path=<the missing result of a step>)"


def test_a_step_completes_without_a_result_that_exceeds_the_total(monkeypatch: pytest.MonkeyPatch) -> None:
    monkeypatch.setattr("rrmq.testing._store.JOB_RESULTS_BYTES_MAX", 1)

    def handle(job: rrmq.Job) -> None:
        job.step("a", str, "x" * 100_000)

    assert run_handler(handle).state == "completed"


def test_a_waiter_and_a_parent_get_the_classes_that_a_task_returns(target: rrmq.Topic) -> None:
    load = target.task(name="load")(load_order)

    def parent() -> tuple[Order, set[bytes]]:
        assert check.job.call_many("many", target, [rrmq.Message({}, name="load")]) == [ORDER]
        return check.job.call("one", load), {b"a"}

    check = target.task(name="check")(parent)
    with eager():
        assert target.wait_for(load.enqueue().id) == ORDER
    workers = rrmq.start_tasks([target.name], concurrency=2)
    try:
        id = check.enqueue().id
        assert target.wait_for(id, timeout=TIMEOUT) == target.message(id).result == (ORDER, {b"a"})
    finally:
        for each in workers:
            each.stop()


def test_a_schema_and_a_flow_get_the_types(client: rrmq.Client, target: rrmq.Topic) -> None:
    target.start(lambda job: {"price": PRICE, **job.body})
    typed = client.topic(target.name, result=dict[str, Any])
    assert typed.publish_and_wait({}, timeout=TIMEOUT) == {"price": PRICE}
    outcome = run_handler(lambda job: repr(job.dependencies()), dependencies={"a": {1: PRICE}})
    assert outcome.result == repr({"a": {1: PRICE}})


@pytest.mark.parametrize(
    "value",
    [
        Decimal("-1E+3"),
        Decimal("NaN"),
        uuid.UUID(int=7),
        date(1, 1, 1),
        time(1, 2, 3, 4, PARIS),
        time(1, tzinfo=timezone.utc),
        datetime(2030, 1, 1),
        datetime(2030, 10, 27, 2, 30, tzinfo=PARIS, fold=1),
        datetime(2030, 1, 1, microsecond=5, tzinfo=timezone(timedelta(seconds=-61))),
    ],
    ids=repr,
)
def test_a_standard_class_is_recorded_as_if_its_text_had_been_tried(value: object) -> None:
    rows = [{"id": 1, "value": value, "last": value}]
    assert encode_result(rows) == encode_result(rows, json.loads(to_json(rows)))


def test_a_date_is_restored_if_the_sdk_was_imported_under_a_frozen_clock(
    monkeypatch: pytest.MonkeyPatch,
) -> None:
    # Like freezegun, this replaces the class with a subclass that has another name.
    fake = type("FakeDate", (date,), {})
    spec: Any = find_spec(encode_result.__module__)
    with monkeypatch.context() as patch:
        patch.setattr("datetime.date", fake)
        spec.loader.exec_module(writer := module_from_spec(spec))
    assert writer.encode_result([fake(2030, 1, 1)]) == encode_result([date(2030, 1, 1)])


def test_only_brackets_outside_of_strings_count_toward_the_depth() -> None:
    text = '[{"\\' * 2000
    assert json.loads(encode_result(text).data) == text
    assert json.loads(encode_result([{text: [text]}] * 2).data) == [{text: [text]}] * 2
    check_depth(b'[["]]"],{"a":[]}]', 3)
    with pytest.raises(ValueError, match="more than 3 levels deep"):
        check_depth(b'["]]",["}}",{"a":[]}]]', 3)
