"""Rows of SQLModel whose columns are not all loaded."""

from collections.abc import Callable, Iterator
from dataclasses import dataclass
from typing import Any

import pytest
from pydantic import BaseModel
from sqlalchemy import Column, String, func
from sqlalchemy.orm import defer
from sqlmodel import Field, Session, SQLModel, create_engine, select

import rrmq
from rrmq.testing import capture, run_handler


class Order(SQLModel, table=True):
    id: int | None = Field(default=None, primary_key=True)
    state: str
    updated_at: str | None = Field(default=None, sa_column=Column(String, onupdate=func.date()))


class Invoice(BaseModel):
    orders: list[Order]


@dataclass
class Parcel:
    order: Order


@pytest.fixture
def session() -> Iterator[Session]:
    engine = create_engine("sqlite://")
    SQLModel.metadata.create_all(engine)
    with Session(engine, expire_on_commit=False) as session:
        session.add(Order(state="new"))
        session.commit()
        session.expunge_all()
        yield session
    engine.dispose()


def update(session: Session) -> Order:
    order = session.get_one(Order, 1)
    order.state = "paid"
    session.commit()
    return order


def defer_state(session: Session) -> Order:
    column: Any = Order.state
    return session.exec(select(Order).options(defer(column))).one()


def commit(session: Session) -> Order:
    session.expire_on_commit = True
    return update(session)


def assign_after_commit(session: Session) -> Order:
    order = commit(session)
    order.state = "shipped"
    return order


def expire_by_name(session: Session) -> Order:
    session.expire(order := session.get_one(Order, 1), list(Order.model_fields))
    return order


Load = Callable[[Session], Order]
EXPIRED = [commit, assign_after_commit, expire_by_name]
REFUSAL = r"Order has no value for .*Pass the row's ID"


@pytest.mark.parametrize(
    ("load", "body"), [(update, {"id": 1, "state": "paid"}), (defer_state, {"id": 1, "updated_at": None})]
)
def test_a_publish_without_a_schema_omits_the_columns_that_are_not_loaded(
    topic: rrmq.Topic, session: Session, load: Load, body: object
) -> None:
    order = load(session)
    [receipt, *_] = topic.publish_many([order, {"a": [order]}, Parcel(order), Invoice(orders=[order])])
    assert [each.body for each in topic.peek()] == [body, {"a": [body]}, {"order": body}, {"orders": [body]}]
    assert topic.signal(receipt.id, "paid", order)


@pytest.mark.parametrize("load", [*EXPIRED, update, defer_state])
def test_a_step_invents_no_value_for_a_column_that_is_not_loaded(session: Session, load: Load) -> None:
    order = load(session)

    def read() -> tuple[Order, Invoice]:
        return order, Invoice(orders=[order])

    def handle(job: rrmq.Job) -> object:
        stored: Any = job.step("a", read)
        row, invoice = stored
        return [row, *invoice["orders"]] == [order.model_dump()] * 2

    assert run_handler(handle).result is True


@pytest.mark.parametrize("load", EXPIRED)
def test_an_expired_row_is_refused_without_a_schema(
    offline: rrmq.Topic, session: Session, load: Load
) -> None:
    order = load(session)
    for value in (order, {"a": [order]}, Parcel(order), Invoice(orders=[order])):
        with pytest.raises(ValueError, match=REFUSAL):
            offline.publish(value)
        with pytest.raises(ValueError, match=REFUSAL):
            offline.signal("1-1", "paid", value)


@pytest.mark.parametrize("load", [update, defer_state, *EXPIRED])
def test_a_task_and_a_schema_refuse_a_row_until_it_is_refreshed(
    offline: rrmq.Topic, topic: rrmq.Topic, client: rrmq.Client, session: Session, load: Load
) -> None:
    @offline.task(name="ship")
    def ship(value: Order | Parcel | Invoice) -> None: ...

    order = load(session)
    values: list[Any] = [order, Parcel(order), Invoice(orders=[order])]
    with capture() as calls:
        for value in values:
            with pytest.raises(ValueError, match=REFUSAL):
                ship.enqueue(value)
            with pytest.raises(ValueError, match=REFUSAL):
                client.topic(topic.name, schema=type(value)).publish(value)
        session.refresh(order, list(Order.model_fields))
        ship.enqueue(order)
    assert calls[0].args[0].model_dump() == order.model_dump()
