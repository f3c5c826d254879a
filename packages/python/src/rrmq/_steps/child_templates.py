"""Encodes the children of `call_many` that differ only in plain JSON.

The first of them takes the general path, which checks its options and its arguments. The others reuse the
rest of its message, so they have the bytes that the general path would give them.
"""

from typing import Any, NamedTuple

from .._common.json import JSON_SCALARS
from .._common.schema import to_json

# Deeper values take the general path, which enforces the cluster's limit and detects cycles.
PLAIN_DEPTH_MAX = 64

_HEADS = {False: b'{"body":', True: b'{"body":{"args":'}


def _is_shallow_plain(value: Any, depth: int) -> bool:
    if type(value) is dict:
        for key in value:
            if type(key) is not str:
                return False
        value = value.values()
    elif type(value) is not list:
        return type(value) in JSON_SCALARS
    for each in value:
        if type(each) not in JSON_SCALARS and not (depth and _is_shallow_plain(each, depth - 1)):
            return False
    return True


def encode_plain(value: object) -> bytes | None:
    """Returns the JSON of a value that needs no conversion and no further check, or else `None`."""
    if not _is_shallow_plain(value, PLAIN_DEPTH_MAX):
        return None
    try:
        data = to_json(value)
    except ValueError:
        return None
    # Two escaped surrogates would be one character after parsing.
    return None if b"\\ud" in data else data


def holds(message: bytes, data: bytes, *, is_task: bool) -> bool:
    """Returns whether a message has this JSON as its body, or as the arguments of its task."""
    return message.startswith(_HEADS[is_task] + data)


class Template(NamedTuple):
    """A message without the plain JSON of its body or, in the call of a task, of its arguments."""

    head: bytes
    tail: bytes
    # The part of the body's size that does not depend on that JSON.
    body_bytes: int

    @classmethod
    def cut(cls, message: bytes, body: object, data: bytes, *, is_task: bool) -> "Template":
        """Removes `data` from a message that `holds` it, and that has no trace context yet."""
        head = _HEADS[is_task]
        return cls(head, message[len(head) + len(data) :], len(to_json(body)) - len(data))
