"""How a resumed `call_many` matches its bodies, as far as only Python has it."""

import base64
import hashlib
import itertools
import json
from collections.abc import Callable
from pathlib import Path
from typing import Any

import pytest
from pydantic import BaseModel, Field

import rrmq
from rrmq._steps.child_digests import ChildDigests, digest_message
from rrmq.testing import run_handler

# The JavaScript SDK is tested with the same messages.
SAMPLES = json.loads((Path(__file__).parents[2] / "client/test/support/child-digests.json").read_bytes())


def digest(text: str) -> str:
    return base64.b64encode(hashlib.sha256(text.encode()).digest()).decode()[:12]


@pytest.mark.parametrize("sample", SAMPLES)
def test_a_digest_is_that_of_the_canonical_body(sample: dict[str, str]) -> None:
    assert digest_message(sample["message"].encode(), None) == digest(sample["hashed"])


def test_the_deepest_body_has_a_digest() -> None:
    text = '{"a":[' * 256 + "]}" * 256
    assert digest_message(b'{"body":%b}' % text.encode(), json.loads(text)) == digest(text)


def test_a_call_has_digests_of_its_children_in_their_order_and_in_sorted_order() -> None:
    a, b, c = "a" * 12, "B" * 12, "+" * 12
    expected = {"each": a + b + c, "ordered": digest(a + b + c), "unordered": digest(c + b + a)}
    assert ChildDigests([a, b, c]).describe() == expected
    assert ChildDigests([b, a, b, a]).find_children(a + a + b + b) == [2, 0, 3, 1]
    assert ChildDigests([a, c]).find_children(a + b) is None


def resume(first: Any, later: Any, child: Callable[[rrmq.Job], object], **options: Any) -> Any:
    """Returns the results of a handler whose resumed runs pass other bodies."""
    lists = itertools.chain([first], itertools.repeat(later))

    def handle(job: rrmq.Job) -> object:
        return job.call_many("cells", "cells", next(lists), **options)

    outcome = run_handler(handle, children={"cells": child}, resume=True)
    assert len(outcome.children) == len(first)
    return outcome.result


def test_a_set_gets_its_results_in_the_order_of_the_current_run() -> None:
    # These integers collide in a small set, so their order is that of their insertion.
    first, later = set(range(0, 9, 8)), set(range(8, -1, -8))
    assert list(first) != list(later)
    assert resume(first, later, lambda job: job.body) == list(later)


@pytest.mark.parametrize("key", ["tags", "userTags"])
def test_the_order_of_a_set_inside_a_model_does_not_matter(key: str) -> None:
    class Tagged(BaseModel):
        tags: set[int] = Field(alias=key)  # type: ignore[literal-required]

    first, later = Tagged.model_validate({key: [0, 8]}), Tagged.model_validate({key: [8, 0]})
    assert first.model_dump_json() != later.model_dump_json()
    assert resume([first], [later], lambda job: sorted(job.body[key])) == [[0, 8]]


@pytest.mark.parametrize("option", ["name", "key"])
def test_the_own_options_of_equal_bodies_tell_them_apart(option: str) -> None:
    own: list[Any] = [{option: "a"}, {option: "b"}]
    first: Any = [rrmq.Message({}, **each, delay=1) for each in own]
    later: Any = [rrmq.Message({}, **each, delay=2) for each in reversed(own)]
    assert resume(first, later, lambda job: getattr(job, option)) == ["b", "a"]
    assert resume(first, later, lambda job: getattr(job, option), identity=lambda _: 1) == ["b", "a"]


def test_the_identity_of_a_message_is_computed_from_its_body() -> None:
    first = [rrmq.Message({"id": id, "at": 1}) for id in (1, 2)]
    later = [rrmq.Message({"id": id, "at": 2}) for id in (2, 1)]
    assert resume(first, later, lambda job: job.body["id"], identity=lambda body: body["id"]) == [2, 1]
    with pytest.raises(AssertionError, match="other bodies"):
        resume(first, later, lambda job: job.body["id"])


def test_only_equal_bodies_may_share_an_identity() -> None:
    assert resume([1, 1], [1, 1], lambda job: job.body, identity=lambda _: "row") == [1, 1]
    outcome = run_handler(lambda job: job.call_many("rows", "rows", [1, 2], identity=lambda _: "row"))
    assert "'row' of child 1 is not unique" in str(outcome.reason)


@pytest.mark.parametrize("has_identity", [False, True])
def test_a_task_is_matched_by_its_arguments(offline: rrmq.Topic, has_identity: bool) -> None:
    @offline.task(name="fetch")
    def fetch(id: int, url: str) -> int:
        return id

    runs = itertools.count()

    def handle(job: rrmq.Job) -> object:
        run = next(runs)
        ids, urls = [2, 3, 1] if run else [1, 2, 3], itertools.repeat(f"url-{run * has_identity}")
        return job.call_many("all", fetch, ids, urls, identity=(lambda id, _: id) if has_identity else None)

    children: Any = {offline: lambda job: job.body["args"][0]}
    assert run_handler(handle, children=children, resume=True).result == [2, 3, 1]


def test_the_start_time_of_a_django_task_is_not_compared() -> None:
    message = b'{"body":{"args":[1],"kwargs":{},"priority":0,"run_after":"2030-01-01T00:00:00"}}'
    assert digest_message(message, None, is_task=True) == digest('{"args":[1],"kwargs":{}}')
