"""Applies the cluster's rules for a message, for a caller that publishes it only after irreversible work.

An ordinary publish leaves these checks to the cluster.
"""

import base64
import json
import re
from collections.abc import Callable
from datetime import datetime, timedelta, timezone
from typing import Any

from .._common.contract import (
    ATTRIBUTES_BYTES_MAX,
    ATTRIBUTES_MAX,
    BODY_BYTES_MAX,
    CONTENT_TYPE_LENGTH_MAX,
    DELAY_MS_MAX,
    FAILURES_MAX,
    JSON_DEPTH_MAX,
    KEY_BYTES_MAX,
    PRIORITY_MAX,
)
from .._common.json import Json, check_depth
from .._common.schema import to_json
from .._errors import RrmqError
from .delivery import JSON_TYPE


def _is_integer(value: Any, least: int, most: int) -> bool:
    return type(value) in (int, float) and least <= value <= most and value == int(value)


def _is_text(value: object, least: int, most: int) -> bool:
    is_unicode = isinstance(value, str) and not re.search("[\ud800-\udfff]", value)
    return is_unicode and least <= len(str(value).encode()) <= most


def _are_attributes(attributes: Json) -> bool:
    texts = [*attributes, *attributes.values()]
    if len(attributes) > ATTRIBUTES_MAX or not all(isinstance(each, str) for each in texts):
        return False
    return _is_text("".join(texts), 0, ATTRIBUTES_BYTES_MAX)


def _is_media_type(value: object) -> bool:
    return _is_text(value, 1, CONTENT_TYPE_LENGTH_MAX) and bool(re.fullmatch("[!-~][ -~]*", str(value)))


def _is_within_a_year(text: str) -> bool:
    latest = datetime.now(timezone.utc) + timedelta(milliseconds=DELAY_MS_MAX)
    # RFC 3339 has no offsets with seconds, which some time zones have for old dates.
    return bool(re.search(r"[+-]\d\d:\d\d$", text)) and datetime.fromisoformat(text) <= latest


def _is_fraction(value: Any) -> bool:
    return type(value) in (int, float) and 0 <= value <= 1 and round(value * 1000) / 1000 == value


def _is_json(data: bytes) -> bool:
    try:
        # `int` refuses NaN and Infinity, and `float` has no limit on digits.
        json.loads(data.decode("utf-8-sig"), parse_constant=int, parse_int=float)
    except (ValueError, RecursionError):
        return False
    return True


_ID = f"a string of 1 to {KEY_BYTES_MAX} bytes"
_COUNT = f"an integer from 1 to {FAILURES_MAX}"

# For each field of a request: the name of its option, its test, and what the test requires.
_RULES: dict[str, tuple[str, Callable[[Any], bool], str]] = {
    "key": ("key", lambda value: _is_text(value, 1, KEY_BYTES_MAX), _ID),
    "dedupId": ("dedup_id", lambda value: _is_text(value, 1, KEY_BYTES_MAX), _ID),
    "dedupUntil": ("dedup_until", ("finished", "started").__contains__, '"finished" or "started"'),
    "onDuplicate": ("on_duplicate", ("drop", "replace").__contains__, '"drop" or "replace"'),
    "priority": (
        "priority",
        lambda value: _is_integer(value, 0, PRIORITY_MAX),
        f"an integer from 0 to {PRIORITY_MAX}",
    ),
    "ttlMs": ("ttl", bool, "positive"),
    "deliverAt": (
        "deliver_at",
        _is_within_a_year,
        "at most one year from now, with an offset of whole minutes",
    ),
    "contentType": ("content_type", _is_media_type, "a media type"),
    "attributes": (
        "attributes, including name,",
        _are_attributes,
        f"at most {ATTRIBUTES_MAX} strings with at most {ATTRIBUTES_BYTES_MAX} bytes in total",
    ),
    "maxFailures": (
        "max_failures",
        lambda value: value == "unlimited" or _is_integer(value, 1, FAILURES_MAX),
        f'{_COUNT}, or "unlimited"',
    ),
    "maxCrashes": ("max_crashes", lambda value: _is_integer(value, 1, FAILURES_MAX), _COUNT),
    "jitter": ("backoff_jitter", _is_fraction, "a number from 0 to 1 with at most three decimal places"),
}


def _find_problem(fields: Json, body: bytes) -> str | None:
    for name, value in fields.items():
        if name in _RULES and not _RULES[name][1](value):
            return f"{_RULES[name][0]} must be {_RULES[name][2]}"
    if "dedupId" not in fields and ("dedupUntil" in fields or "onDuplicate" in fields):
        return "dedup_until and on_duplicate need a dedup_id"
    if fields.get("onDuplicate") == "replace" and fields.get("dedupUntil") != "started":
        return 'on_duplicate="replace" needs dedup_until="started"'
    if "delayMs" in fields and "deliverAt" in fields:
        return "delay and deliver_at cannot be combined"
    if "ttlMs" in fields and fields["ttlMs"] <= fields.get("delayMs", 0):
        return "ttl must be longer than delay, or the job would expire before it is due"
    if fields.get("initialMs", 0) > fields.get("maxMs", DELAY_MS_MAX):
        return "backoff_initial must not exceed backoff_max"
    if "body" in fields and fields.get("contentType", JSON_TYPE) != JSON_TYPE:
        return f"the body must be bytes, because content_type is not {JSON_TYPE}"
    if "body" not in fields and fields.get("contentType") == JSON_TYPE and not _is_json(body):
        return f"the body must be valid JSON, because content_type is {JSON_TYPE}"
    return None


def check_size(size: int, bytes_max: float) -> None:
    if size > bytes_max:
        raise RrmqError(f"The body has {size} bytes, but the limit is {bytes_max:.0f}.", "message-too-large")


def check_message(message: bytes) -> int:
    """Raises `RrmqError` if every topic would refuse an encoded message. Returns the size of its body."""
    fields = json.loads(message)
    body = to_json(fields["body"]) if "body" in fields else base64.b64decode(fields["bodyBase64"])
    if problem := _find_problem({**fields, **fields.get("backoff", {})}, body):
        raise RrmqError(f"The message is invalid: {problem}.", "invalid-body")
    return check_body(body, is_json="body" in fields or fields.get("contentType") == JSON_TYPE)


def check_body(body: bytes, *, is_json: bool = True) -> int:
    """Works like `check_message` for an encoded body without its options."""
    check_size(len(body), BODY_BYTES_MAX)
    try:
        if is_json:
            check_depth(body, JSON_DEPTH_MAX)
    except ValueError as error:
        raise RrmqError(f"The body is invalid. {error}", "invalid-body") from None
    return len(body)
