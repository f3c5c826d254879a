"""Parses responses so that one body or result that Python refuses cannot affect the other jobs."""

import json
import re
from collections import deque
from collections.abc import Iterator
from dataclasses import dataclass
from itertools import accumulate
from typing import Any

Json = dict[str, Any]

JSON_SCALARS = frozenset({str, int, float, bool, type(None)})

_STRING = re.compile(rb'"[^"\\]*(?:\\.[^"\\]*)*"')
_TOKEN = re.compile(_STRING.pattern + rb"|[][{},:]")
# Turns each bracket into the signed byte 1 or -1, so that no Python code runs for each token.
_DEPTH_CHANGES = bytes.maketrans(b"[{]}", b"\x01\x01\xff\xff")
_NOT_BRACKETS = bytes(set(range(256)) - set(b"[{]}"))
_USER_FIELDS = (b'"body"', b'"result"', b'"progress"', b'"data"')


@dataclass(frozen=True)
class Unparsed:
    """Valid JSON that exceeds a limit of Python, such as the number of digits in an integer."""

    data: bytes


def parse_value(data: bytes) -> Any:
    """Parses a body, a result or a payload. Raises `ValueError` if Python refuses it."""
    try:
        return json.loads(data)
    except (ValueError, RecursionError) as error:
        raise ValueError(f"Python cannot parse the JSON value: {error}") from None


def require_parsed(value: Any) -> Any:
    return parse_value(value.data) if isinstance(value, Unparsed) else value


def is_plain(value: Any) -> bool:
    """Returns whether a value is the same after its conversion to JSON."""
    kind = type(value)
    if kind is dict:
        for key, each in value.items():
            if type(key) is not str or not (type(each) in JSON_SCALARS or is_plain(each)):
                return False
        return True
    return all(map(is_plain, value)) if kind is list else kind in JSON_SCALARS


def check_depth(data: bytes, depth_max: int) -> None:
    if data.count(b"[") + data.count(b"{") > depth_max:
        changes = _STRING.sub(b"", data).translate(_DEPTH_CHANGES, _NOT_BRACKETS)
        if max(accumulate(memoryview(changes).cast("b")), default=0) > depth_max:
            raise ValueError(f"The value is nested more than {depth_max} levels deep. Flatten it.")


def _find_user_values(data: bytes) -> Iterator[tuple[int, int]]:
    """Yields the start and the end of each value that an application has supplied."""
    start, depth, is_batch, previous = 0, 0, False, (b"", b"")
    for match in _TOKEN.finditer(data):
        token = match[0]
        if not start:
            is_batch = token == b"[" and previous == (b'"bodies"', b":")
            if is_batch or (token == b":" and previous[1] in _USER_FIELDS):
                start = match.end()
        elif depth == 0 and token in (b",", b"]", b"}"):
            yield start, match.start()
            start = match.end() if is_batch and token == b"," else 0
        else:
            depth += (token in (b"[", b"{")) - (token in (b"]", b"}"))
        previous = (previous[1], token)


def parse_response(data: bytes) -> Any:
    """Parses a response, and leaves each of the application's values that Python refuses as `Unparsed`."""
    try:
        return json.loads(data)
    except (ValueError, RecursionError):
        pass
    # Each value is parsed on its own. `NaN` marks its place, because JSON cannot contain that word.
    values: deque[object] = deque()
    parts, done = [], 0
    for start, end in _find_user_values(data):
        try:
            values.append(parse_value(data[start:end]))
        except ValueError:
            values.append(Unparsed(data[start:end]))
        parts.append(data[done:start])
        done = end
    return json.loads(b"NaN".join([*parts, data[done:]]), parse_constant=lambda _: values.popleft())
