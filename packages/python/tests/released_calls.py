"""A task and its calls. Run this file with a released SDK to record `released_calls.json`."""

import json
from dataclasses import dataclass
from datetime import date, datetime, time, timedelta, timezone
from decimal import Decimal
from enum import Enum
from uuid import UUID

from pydantic import BaseModel

import rrmq


class Plan(Enum):
    PRO = "pro"


class Update(BaseModel):
    name: str | None = None
    email: str | None = None


@dataclass
class Order:
    price: Decimal
    update: Update


def describe(value: Plan | Update | Order | tuple[object, ...] | object) -> str:
    return repr(value)


VALUES: list[object] = [
    {"plain": [1, None]},
    (date.min, time(7), datetime(2027, 1, 2, tzinfo=timezone.utc), timedelta(days=1)),
    {UUID(int=7): {Plan.PRO}},
    Update(name="Ada"),
    Order(Decimal("1.10"), Update(email=None)),
    [Update(), Update(name="Ada")] * 5,
]

if __name__ == "__main__":
    task = rrmq.connect("http://127.0.0.1:7001").topic("calls").task(describe, name="describe")
    print(json.dumps([json.loads(task._encode([each], {})) for each in VALUES]))
