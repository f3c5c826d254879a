"""Behavior that depends on private attributes of other libraries, and would fail silently if they changed.

`test_rows.py` covers those of SQLAlchemy. `test_django.py` covers Django's mark on the transaction of a
`TestCase`, and the executors and contexts of asgiref.
"""

import json
import threading
from contextvars import Context, copy_context
from typing import Any, Generic, TypeVar
from uuid import uuid4

import pydantic
import pytest
from asgiref.local import Local
from pydantic import BaseModel, ConfigDict, Field, PrivateAttr, RootModel, SecretStr

import rrmq
from rrmq._consuming.context import copy_for_threads, isolate
from rrmq._messages.codec import TopicCodec
from rrmq.testing import capture

T = TypeVar("T")


class Login(BaseModel, extra="allow"):
    password: SecretStr = SecretStr("")
    _user: str = PrivateAttr(default="")
    _cache: list[int] = PrivateAttr(default_factory=lambda: [threading.get_ident()])


class Page(BaseModel, Generic[T]):
    items: list[T]


class Loose(BaseModel):
    value: Any


@pydantic.dataclasses.dataclass(config=ConfigDict(extra="forbid"))
class Address:
    zip_code: str = Field(serialization_alias="zip")


def publish(value: object, schema: object = None) -> object:
    return json.loads(TopicCodec("jobs", schema).encode(value, {}))["body"]


def enqueue(topic: rrmq.Topic, kind: object, value: object) -> Any:
    def receive(value: object) -> None: ...

    receive.__annotations__["value"] = kind
    with capture() as calls:
        topic.task(receive, name=uuid4().hex).enqueue(value)
    return calls[0].args[0]


def test_pydantic_validator_identifies_a_model(offline: rrmq.Topic) -> None:
    login = Login(password=SecretStr("a"))
    assert publish(login) == {"password": "a"}
    assert enqueue(offline, Login, login).password == login.password


def test_pydantic_fields_set_identifies_the_models_whose_set_fields_are_kept(offline: rrmq.Topic) -> None:
    assert enqueue(offline, Login, Login()).model_fields_set == set()


def test_pydantic_extra_has_the_undeclared_fields() -> None:
    login = Login.model_validate({"token": SecretStr("a")})
    assert publish(login) == {"password": "", "token": "a"}


def test_pydantic_private_has_the_attributes_that_would_be_lost() -> None:
    login = Login()
    login._cache.append(1)
    assert publish(login, Login) == {"password": ""}
    login._user = "ann"
    with pytest.raises(ValueError, match=r"Login\._user"):
        publish(login, Login)


def test_pydantic_generic_metadata_names_the_origin_of_a_model(offline: rrmq.Topic) -> None:
    assert enqueue(offline, Page[int], Page(items=[1])) == Page[int](items=[1])
    assert publish(Page[Any](items=[1]), Page) == {"items": [1]}


def test_pydantic_root_model_identifies_a_model_without_field_names() -> None:
    assert publish(RootModel[SecretStr](SecretStr("a"))) == "a"
    assert publish(Loose(value=RootModel[list[int]]([1]))) == {"value": [1]}


def test_pydantic_fields_and_config_describe_a_dataclass() -> None:
    assert publish(Address("10115"), Address) == {"zip_code": "10115"}


def test_the_name_of_its_variables_keeps_the_state_of_asgiref_out_of_threads() -> None:
    def check() -> None:
        Local().client = object()
        assert (len(copy_context()), len(copy_for_threads())) == (1, 0)

    Context().run(check)


def test_a_job_does_not_change_the_state_of_asgiref_in_its_worker() -> None:
    local = Local()
    local.zone = "UTC"

    def handle() -> None:
        with isolate():
            local.zone = "Asia/Tokyo"

    copy_context().run(handle)
    assert local.zone == "UTC"
