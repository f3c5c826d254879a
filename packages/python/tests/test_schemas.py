import dataclasses
import json
import threading
import traceback
from datetime import datetime, timedelta
from decimal import Decimal
from typing import Annotated, Any, Generic, TypeVar
from zoneinfo import ZoneInfo

import pydantic
import pytest
from cluster import TIMEOUT, Cluster, until
from pydantic import (
    AfterValidator,
    AliasChoices,
    AliasPath,
    BaseModel,
    Field,
    PlainSerializer,
    PrivateAttr,
    RootModel,
    SecretBytes,
    SecretStr,
    computed_field,
    create_model,
)

import rrmq
from rrmq._messages.codec import TopicCodec

T = TypeVar("T")
SECRET = "hunter2"
Cents = Annotated[int, AfterValidator(lambda dollars: dollars * 100)]


def model(annotation: Any, default: Any = ..., **config: Any) -> Any:
    return create_model("Model", value=(annotation, default), __config__=pydantic.ConfigDict(config))  # type: ignore[misc]


class Login(BaseModel):
    password: SecretStr
    dry_run: bool = Field(default=False, serialization_alias="dryRun")


class Admin(Login):
    level: int = 1


class Square(BaseModel, extra="forbid"):
    side: int

    @computed_field
    def area(self) -> int:
        return self.side**2


class Box(BaseModel, Generic[T]):
    item: T


class Session(BaseModel):
    _lock: Any = PrivateAttr(default_factory=threading.Lock)
    _user: str = ""
    id: int = 1

    def for_user(self, user: str) -> "Session":
        self._user = user
        return self


@pydantic.dataclasses.dataclass
class Flags:
    value: bool = Field(default=False, alias="dryRun")


@dataclasses.dataclass
class Holder:
    value: Any


LOGIN = Login(password=SecretStr(SECRET), dry_run=True)
Price = model(Cents)
CAT, DOG = model(str), model(str)

PRESERVED = {
    "secret and serialization alias": LOGIN,
    "secret bytes": model(SecretBytes)(value=SECRET.encode()),
    "nested secrets": model(dict[int, list[Login | None]])(value={1: [None, LOGIN]}),
    "set of secrets": model(set[SecretStr])(value={"a", "b"}),
    "root model": RootModel[list[Login]]([LOGIN]),
    "generic model": Box[Login](item=LOGIN),
    "alias": model(bool, Field(False, alias="a"))(a=True),
    "validation alias": model(bool, Field(False, validation_alias="a"))(a=True),
    "alias choices": model(bool, Field(False, validation_alias=AliasChoices("a", "b")))(b=True),
    "alias path": model(int, Field(0, validation_alias=AliasPath("a", 1, "b")))(a=[0, {"b": 7}]),
    "alias and forbid": model(int, Field(0, serialization_alias="a"), extra="forbid")(value=1),
    "alias and allow": model(int, Field(0, serialization_alias="a"), extra="allow")(value=1, other=2),
    "computed field": Square(side=3),
    "JSON field": model(pydantic.Json[list[int]])(value="[1]"),
    "idempotent validator": model(Annotated[str, AfterValidator(str.lower)])(value="A"),
    "excluded default": model(int, Field(0, exclude=True))(),
    "strict types": model(tuple[Decimal, timedelta], strict=True)(value=(Decimal("1.10"), timedelta(1))),
    "dataclass": Flags(dryRun=True),
}
REFUSED = {
    "converting validator": Price(value=5),
    "redacting serializer": model(Annotated[str, PlainSerializer(lambda _: "x")])(value=SECRET),
    "excluded field": model(str, Field("", exclude=True))(value=SECRET),
    "excluded required field": model(str, Field(exclude=True))(value=SECRET),
    "subclass": model(Login)(value=Admin(password=SecretStr(SECRET))),
    "ambiguous union": model(CAT | DOG)(value=DOG(value=SECRET)),
    "NaN": model(float)(value=float("nan")),
    "untyped infinity": model(Any)(value=[float("inf")]),
    "base64 in one direction": model(bytes, ser_json_bytes="base64")(value=SECRET.encode()),
    "private attribute": Session().for_user(SECRET),
}


def transmit(body: object, schema: Any = None) -> Any:
    """Returns the JSON that a publish would send."""
    return json.loads(TopicCodec("a", schema).encode(body, {}))["body"]


@pytest.mark.parametrize("name", PRESERVED)
def test_a_model_arrives_equal(name: str) -> None:
    body = PRESERVED[name]
    forms = [transmit(body, type(body)), transmit(body), transmit({"a": [Holder(body)]})["a"][0]["value"]]
    assert [pydantic.TypeAdapter(type(body)).validate_json(json.dumps(each)) for each in forms] == [body] * 3


@pytest.mark.parametrize("name", REFUSED)
def test_a_model_that_would_change_is_refused_without_quoting_it(name: str) -> None:
    model = REFUSED[name]
    for body, schema in [(model, type(model)), (model, None), ({"a": [model]}, None)]:
        with pytest.raises(ValueError, match=r"would|NaN|Out of range") as raised:
            transmit(body, schema)
        assert SECRET not in "".join(traceback.format_exception(raised.value))


@pytest.mark.parametrize(
    ("body", "schema", "text"),
    [
        (Admin(password=SecretStr(SECRET)), Login, "Admin would arrive"),
        ({"password": SECRET, "dry_run": SECRET}, Login, "dry_run"),
        ([{"value": True}], list[model(bool, Field(False, alias="a"))], r"ignore \[0\].value"),  # type: ignore[misc]
        ({"at": datetime(2030, 1, 1)}, dict[str, Any], r"dict\['at'\] would arrive"),
        ({"a": [Holder({1: SECRET})]}, None, "key of type int"),
        ({None: SECRET}, None, "key of type NoneType"),
    ],
)
def test_an_error_names_the_problem(body: object, schema: Any, text: str) -> None:
    with pytest.raises(ValueError, match=text) as raised:
        transmit(body, schema)
    assert SECRET not in "".join(traceback.format_exception(raised.value))


@pytest.mark.parametrize(
    ("body", "schema", "expected"),
    [
        ({"value": 5}, Price, {"value": 5}),
        (5, Cents, 5),
        ({}, model(str, None), {}),
        ({"side": "3"}, Square, {"side": 3}),
        ({1: "a"}, dict[int, str], {"1": "a"}),
        (Session(), Session, {"id": 1}),
        (LOGIN, Login, {"password": SECRET, "dryRun": True, "dry_run": True}),
        (PRESERVED["alias"], None, {"a": True}),
        (model(Any)(value={1: datetime(2030, 1, 1)}), None, {"value": {"1": "2030-01-01T00:00:00"}}),
        (model(int | None).model_construct(), None, {}),
        (
            datetime(2030, 10, 27, 2, 30, tzinfo=ZoneInfo("Europe/Berlin")),
            datetime,
            "2030-10-27T02:30:00+02:00",
        ),
    ],
)
def test_the_wire_format(body: object, schema: Any, expected: object) -> None:
    assert transmit(body, schema) == expected


def test_every_kind_of_value_arrives_equal(cluster: Cluster, client: rrmq.Client, target: rrmq.Topic) -> None:
    parents = client.topic(cluster.create_topic(), schema=Login, result=Login)
    children = client.topic(target.name, schema=Login, result=Login)
    seen: list[object] = []

    def handle_child(job: rrmq.Job[Login]) -> Login:
        seen.append(job.body)
        return job.body

    def handle(job: rrmq.Job[Login]) -> Login:
        seen.append(job.call("child", children, job.body))
        seen.append(job.wait_for_signal("signal", schema=Login))
        job.publish(target.name, job.body)
        return job.body

    children.start(handle_child)
    parents.start(handle, idle=TIMEOUT)
    id = parents.publish(LOGIN).id
    parents.signal(id, "signal", LOGIN)
    assert parents.wait_for(id, timeout=TIMEOUT) == LOGIN
    until(lambda: len(seen) == 4)
    assert seen == [LOGIN] * 4
