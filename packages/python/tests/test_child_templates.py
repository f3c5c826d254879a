"""The children of `call_many` must not depend on whether they are encoded from a template."""

import enum
import json
import random
from collections.abc import Callable, Iterator
from datetime import date
from typing import Any

import pytest
from test_child_digests import SAMPLES, digest

import rrmq
from rrmq._messages.validation import check_message
from rrmq._steps.caller import Caller
from rrmq._steps.child_digests import digest_plain
from rrmq._steps.child_templates import encode_plain
from rrmq.testing import run_handler


class Level(enum.IntEnum):
    HIGH = 1


TEXTS = [
    "",
    "é",
    "😀",
    "\uffff",
    "\ud800",
    "\ud83d" + "\ude00",
    '"\\\n\x7f',
    "1.0,",
    "e-5]",
    "b",
    "a",
    "10",
    "9",
]
NUMBERS = [0, -1, 2**70, 0.0, -0.0, 20.0, 0.1, 1e-5, 1e-7, 1e15, 1e16, 1e21, -2.5e-300]
SCALARS = [*TEXTS, *NUMBERS, True, False, None, Level.HIGH, (1, 2.0)]


def handle_row(id: object, value: object = None) -> None:
    pass


def generate_values() -> list[object]:
    seed = random.randrange(2**32)
    print(f"The seed is {seed}.")
    source = random.Random(seed)

    def generate(depth: int) -> object:
        kind, length = source.randrange(3) if depth else 0, source.randrange(4)
        if kind == 1:
            return [generate(depth - 1) for _ in range(length)]
        if kind == 2:
            return {key: generate(depth - 1) for key in source.sample(TEXTS[:5] + TEXTS[6:], length)}
        return source.choice(SCALARS)

    deep = json.loads("[" * 100 + "]" * 100)
    return [*SCALARS, deep, {"😀": 1, "\uffff": 2}, *(generate(3) for _ in range(300)), "x" * 5000]


def encode(call: Callable[[rrmq.Job], object], *, is_general: bool = False) -> Any:
    """Returns the messages and the recorded fields of a call, or else the text of its error."""
    found: list[object] = []
    create = Caller._create_fan_out

    def stop_after_encoding(*args: Any) -> None:
        try:
            call = create(*args)
            found.append(repr(call.misuse) if not call.fan_out else (call.fan_out.messages, call.fields))
        except Exception as error:
            found.append(f"raised {error!r}")
        raise rrmq.Reject("The test needs no children.")

    with pytest.MonkeyPatch.context() as patch:
        patch.setattr(Caller, "_create_fan_out", stop_after_encoding)
        for module in ("caller", "children") if is_general else ():
            patch.setattr(f"rrmq._steps.{module}.encode_plain", lambda _: None)
        run_handler(call, key="acme", attributes={"plan": "pro"})
    return found[0]


def assert_same(call: Callable[[rrmq.Job], object]) -> Any:
    encoded = encode(call)
    assert encoded == encode(call, is_general=True)
    return encoded


@pytest.mark.parametrize(
    "options", [{}, {"inherit": True, "priority": 2, "delay": 1}, {"identity": lambda body: [repr(body)]}]
)
def test_bodies_have_the_messages_and_digests_of_the_general_path(options: Any) -> None:
    bodies = [*generate_values(), b"bytes", date.min, rrmq.Message(1, key="own"), 1]
    messages, _ = assert_same(lambda job: job.call_many("all", "rows", bodies, **options))
    assert len(messages) == len(bodies)


@pytest.mark.parametrize("options", [{}, {"key": "{id}"}, {"key": lambda id, value: id.append(0)}])
def test_calls_have_the_messages_and_digests_of_the_general_path(offline: rrmq.Topic, options: Any) -> None:
    task = offline.task(name="row", **options)(handle_row)
    values = [*generate_values(), date.min, {1, 2}, 1]

    def call(job: rrmq.Job) -> object:
        return job.call_many("all", task.using(delay=1), [[id] for id in range(len(values))], values)

    messages, _ = assert_same(call)
    assert len(messages) == len(values)


@pytest.mark.parametrize(
    ("last", "options", "text"),
    [
        (float("nan"), {}, "raised ValueError"),
        ({1: 2}, {}, "raised ValueChanged"),
        (json.loads('{"a":' * 520 + "1" + "}" * 520), {}, "Child 2 of step"),
        ("x" * 2**23, {}, "Child 2 of step"),
        (3, {"priority": 10}, "Child 0 of step"),
        (3, {"content_type": "text/plain"}, "Child 0 of step"),
    ],
    ids=["NaN", "an integer key", "too deep", "too large", "an invalid option", "not bytes"],
)
def test_an_invalid_child_has_the_error_of_the_general_path(last: object, options: Any, text: str) -> None:
    assert text in assert_same(lambda job: job.call_many("all", "rows", [1, 2, last], **options))


def test_a_body_that_its_iterator_reuses_is_encoded_as_it_was() -> None:
    def reuse() -> Iterator[object]:
        row = {"id": 0}
        for row["id"] in range(3):
            yield row

    messages, _ = assert_same(lambda job: job.call_many("all", "rows", reuse()))
    assert messages == [b'{"body":{"id":%d}}' % id for id in range(3)]


def count_checks(call: Callable[[rrmq.Job], object]) -> int:
    checked: list[bytes] = []

    def check(message: bytes) -> int:
        checked.append(message)
        return check_message(message)

    with pytest.MonkeyPatch.context() as patch:
        patch.setattr("rrmq._steps.children.check_message", check)
        encode(call)
    return len(checked)


def test_only_the_first_plain_child_is_parsed_again(offline: rrmq.Topic) -> None:
    task = offline.task(name="row")(handle_row)
    assert count_checks(lambda job: job.call_many("all", task, range(50))) == 1
    assert count_checks(lambda job: job.call_many("all", "rows", range(50))) == 1


def test_a_plain_digest_is_that_of_the_javascript_sdk() -> None:
    bodies = [(json.loads(each["message"]).get("body", ...), each["hashed"]) for each in SAMPLES]
    pairs = [
        (digest_plain(body, data), digest(text)) for body, text in bodies if (data := encode_plain(body))
    ]
    assert len(pairs) > 5 and all(given == expected for given, expected in pairs)
