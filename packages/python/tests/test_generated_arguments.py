"""Compares generated arguments in a worker with those of a direct call. Set SEED to try other values."""

import os
from collections import Counter, OrderedDict
from dataclasses import dataclass, is_dataclass
from datetime import date, datetime, time, timedelta, timezone
from decimal import Decimal
from enum import Enum, Flag, IntEnum
from random import Random
from typing import Any, Generic, NamedTuple, TypeVar
from uuid import UUID, uuid4
from zoneinfo import ZoneInfo

from cluster import TIMEOUT
from pydantic import BaseModel, Field, RootModel, SecretStr

import rrmq

T = TypeVar("T")
SEED = int(os.environ.get("SEED", "1"))
CALLS = 500

Plan = Enum("Plan", {"FREE": "free", "PRO": "pro"}, type=str)
Level = IntEnum("Level", "LOW HIGH")
Access = Flag("Access", "READ WRITE")
Size = Enum("Size", {"A4": (210, 297), "NONE": None})


class Tag(BaseModel, frozen=True):
    label: str = ""
    weight: int = 0


class Update(BaseModel, extra="allow"):
    id: UUID = Field(default_factory=uuid4)
    email: str | None = Field(None, alias="eMail")
    is_active: bool = True
    draft: bool = Field(False, exclude=True)
    password: SecretStr | None = None
    opens: time | None = None
    tags: frozenset[Tag] = frozenset()
    by_number: dict[int, Tag] = {}
    parts: list["Update"] = []


class MaybeTag(RootModel[Tag | None]): ...


@dataclass(frozen=True)
class Box(Generic[T]):
    item: T


class Pair(NamedTuple):
    left: Any
    right: Any


ZONES = [None, timezone.utc, timezone(timedelta(hours=-3.5)), ZoneInfo("Europe/Berlin")]
TIMES = [time(7, 30, 0, 5, zone) for zone in ZONES]
LEAVES: list[list[Any]] = [
    [None, True, 0, -1, 2**70, 0.1, -0.0, 1.0, 1e300, float("nan")],
    ["", "10", "2", "pro", "é\U0001f600\n", "__proto__", str(UUID(int=7)), b"bytes"],
    [UUID(int=7), UUID(int=2**127)],
    [Decimal("1.10"), Decimal("-1E+30"), Decimal("Infinity")],
    [date.min, date.max],
    [datetime(2026, 10, 25, 2, 30, 0, 1, zone, fold=fold) for zone in ZONES for fold in (0, 1)],
    TIMES,
    [timedelta(0), timedelta(-1, 0, 1), timedelta.min, timedelta(10**6, 0, 1)],
    [*Plan],
    [*Level, *Size, Access(0), Access(3)],
]


class Generator(Random):
    def __init__(self, seed: str) -> None:
        super().__init__(seed)
        self.classes: dict[type, None] = {}

    def pick_fields(self, **choices: list[Any]) -> dict[str, Any]:
        return {name: self.choice(values) for name, values in choices.items() if self.random() < 0.4}

    def create_tag(self) -> Tag:
        return Tag(**self.pick_fields(label=["", "a", "b"], weight=[0, 1]))

    def create_update(self, depth: int) -> Update:
        fields = self.pick_fields(
            id=[UUID(int=1)],
            eMail=[None, "a@example.com"],
            is_active=[True, False],
            draft=[False],
            password=["secret"],
            opens=[None, *TIMES],
            tags=[{self.create_tag() for _ in range(3)}],
            by_number=[{10: self.create_tag(), 2: self.create_tag()}],
            extra=[None, [1]],
        )
        update = Update(**fields)
        # This changes a value without setting its field.
        update.parts.extend(self.create_update(0) for _ in range(self.randint(0, depth)))
        return update

    def create_value(self, depth: int, *, is_hashable: bool = False) -> Any:
        def create_items(count: int, is_hashable: bool = is_hashable) -> list[Any]:
            return [self.create_value(depth - 1, is_hashable=is_hashable) for _ in range(count)]

        count = self.choice([0, 1, 2, 3, 10 if depth == 1 else 2])
        keys = self.choices(self.choice([*LEAVES, *[["b", "10", "2", Plan.PRO]] * 10]), k=count)
        makers: list[Any] = [lambda: self.choice(self.choice(LEAVES))] * 3 + [self.create_tag]
        if not is_hashable:
            makers += [lambda: self.create_update(depth)]
        if depth:
            makers += [
                lambda: tuple(create_items(count)),
                lambda: frozenset(create_items(count, True)),
                lambda: Box(*create_items(1)),
                lambda: Pair(*create_items(2)),
            ]
        if depth and not is_hashable:
            makers += [
                lambda: create_items(count),
                lambda: set(create_items(count, True)),
                lambda: dict(zip(keys, create_items(count), strict=True)),
                lambda: OrderedDict(zip(keys, create_items(count), strict=True)),
                lambda: MaybeTag(self.choice([None, self.create_tag()])),
            ]
        value = self.choice(makers)()
        self.classes[type(value)] = None
        return value


def describe(value: Any, declared: list[type]) -> object:
    """Lists all that a task can observe, apart from the conversions that the guide allows."""
    kind = type(value)
    if isinstance(value, BaseModel):
        return [kind.__name__, sorted(value.model_fields_set), describe(dict(value), declared)]
    if is_dataclass(value):
        return [kind.__name__, describe(vars(value), declared)]
    if isinstance(value, dict):
        key_classes = declared if len(set(map(type, value))) == 1 else []
        return [[describe(key, key_classes), describe(each, declared)] for key, each in value.items()]
    if isinstance(value, set | frozenset):
        return [kind.__name__, sorted(repr(describe(each, declared)) for each in value)]
    if isinstance(value, list | tuple):
        name = next((each.__name__ for each in kind.__mro__ if each in declared), "list")
        return [name, [describe(each, declared) for each in value]]
    if isinstance(value, Plan | Level) and kind not in declared:
        return repr(value.value)
    if isinstance(value, datetime):
        return value.isoformat()
    if isinstance(value, time):
        return [value.isoformat(), getattr(value.tzinfo, "key", None)]
    return ["secret", value.get_secret_value()] if isinstance(value, SecretStr) else repr(value)


def declare(topic: rrmq.Topic, name: str, declared: list[type]) -> rrmq.Task[..., object]:
    def observe(value: Any) -> object:
        return describe(value, declared)

    annotation: Any = object
    for each in declared:
        annotation |= each
    observe.__annotations__["value"] = annotation
    return topic.task(observe, name=name)


def test_an_argument_is_equal_or_refused_or_converted_as_the_guide_says(jobs: rrmq.Topic) -> None:
    expected: dict[str, tuple[str, object]] = {}
    accepted: Counter[type] = Counter()
    for number in range(CALLS):
        draw = Generator(seed := f"{SEED}-{number}")
        value = draw.create_value(draw.randint(0, 3))
        task = declare(jobs, seed, [each for each in draw.classes if draw.random() < 0.9])
        try:
            receipt = task.enqueue(value) if number % 2 else task.enqueue(value=value)
        except (TypeError, ValueError) as error:
            assert "the argument 'value'" in str(error), f"seed {seed}"
        else:
            expected[seed] = (receipt.id, task(value))
            accepted.update(draw.classes.keys())
    rrmq.start_tasks()
    for seed, (id, direct) in expected.items():
        assert jobs.wait_for(id, timeout=TIMEOUT) == direct, f"seed {seed}"
    # Refusing everything must not pass.
    assert len(expected) > CALLS * 0.6
    assert all(accepted[each] for each in (Update, MaybeTag, Box, Pair, dict, set, time, timedelta))
