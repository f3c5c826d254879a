"""Identifies the children of `call_many` by their bodies, so that a resumed handler can reorder them.

The JavaScript SDK must compute the same digests.
"""

import json
import re
from binascii import b2a_base64
from collections import defaultdict, deque
from collections.abc import Mapping, Set
from decimal import Decimal
from hashlib import sha256
from json.encoder import encode_basestring
from typing import Any

from .._common.contract import CHILD_DIGEST_CHARS
from .._common.json import Json
from .._common.models import get_output_key
from .._common.schema import to_json


class _Number(str):
    """The canonical text of a number."""


def _parse_float(text: str) -> _Number:
    """Formats a number as JavaScript does."""
    number = float(text)
    text = repr(number)
    if "e" not in text:
        return _Number(text.removesuffix(".0") if number else "0")
    return _Number(f"{Decimal(text):f}" if 1e-6 <= abs(number) < 1e21 else text.replace("e-0", "e-"))


_parse = json.JSONDecoder(parse_int=_Number, parse_float=_parse_float).decode


def _to_utf16(name: str) -> bytes:
    return name.encode("utf-16-be", "surrogatepass")


def _read_fields(source: object) -> dict[str, object]:
    """Returns the attributes of an object, by their names and by their aliases."""
    fields: dict[str, object] = dict(getattr(source, "__dict__", {}))
    return fields | {get_output_key(source, name): each for name, each in fields.items()}


def _to_canonical(value: object, source: object = None) -> str:
    """Serializes parsed JSON as RFC 8785 does, except that an integer keeps all its digits.

    `source` is what the JSON was made from. Its sets are sorted, because each process has its own order.
    """
    if isinstance(value, str):
        return value if isinstance(value, _Number) else encode_basestring(value)
    if isinstance(value, list):
        if isinstance(source, list | tuple) and len(source) == len(value):
            return f"[{','.join(map(_to_canonical, value, source))}]"
        items = map(_to_canonical, value)
        return f"[{','.join(sorted(items) if isinstance(source, Set) else items)}]"
    if isinstance(value, dict):
        sources = source if isinstance(source, dict) else _read_fields(source)
        members = []
        # A comprehension would need a second stack frame for each level of a deep value.
        for name in sorted(value, key=_to_utf16):
            text = _to_canonical(value[name], sources.get(name))
            members.append(f"{encode_basestring(name)}:{text}")
        return f"{{{','.join(members)}}}"
    return "null" if value is None else "true" if value else "false"


def _digest_bytes(data: bytes) -> str:
    return b2a_base64(sha256(data).digest())[:CHILD_DIGEST_CHARS].decode()


def _digest(text: str) -> str:
    # The backslash form of a lone surrogate is also its JSON escape.
    return _digest_bytes(text.encode(errors="backslashreplace"))


_encode_sorted = json.JSONEncoder(
    separators=(",", ":"), ensure_ascii=False, check_circular=False, sort_keys=True
).encode
# Finds a float that JavaScript may format differently, or a character that UTF-16 may sort differently.
_find_irregular = re.compile(rb"\.0(?![^,\]}])|e[+-]\d+(?![^,\]}])|\xf0|\xf1|\xf2|\xf3|\xf4").search


def digest_plain(value: object, data: bytes, *, is_task: bool = False) -> str:
    """Works like `digest_message` for a body, or the arguments of a task, that `encode_plain` has encoded."""
    # Most bodies pass these searches, which are much faster than the pattern.
    may_be_irregular = b".0" in data or b"e+" in data or b"e-" in data or not data.isascii()
    if may_be_irregular and _find_irregular(data):
        data = _to_canonical(_parse(data.decode())).encode()
    elif b"{" in data:
        data = _encode_sorted(value).encode()
    return _digest_bytes(b'{"args":%b,"kwargs":{}}' % data if is_task else data)


def digest_message(message: bytes, source: object, *, is_task: bool = False) -> str:
    """Returns the digest of the body in an encoded message, which was made from `source`."""
    fields = _parse(message.decode())
    if "bodyBase64" in fields:
        return _digest(f"base64:{fields['bodyBase64']}")
    body = fields["body"]
    if is_task:
        # The body of a Django task also has its priority and its start time.
        body = {"args": body["args"], "kwargs": body["kwargs"]}
    return _digest(_to_canonical(body, source))


def _to_label(options: Mapping[str, Any]) -> str:
    attributes = sorted((options.get("attributes") or {}).items())
    return to_json([options.get("name"), options.get("key"), options.get("dedup_id"), attributes]).decode()


def distinguish(digests: list[str], options: list[Mapping[str, Any]]) -> list[str]:
    """Returns digests that differ for equal bodies whose own options tell the children apart."""
    if not any(options) or len(set(digests)) == len(digests):
        return digests
    labels = list(map(_to_label, options))
    seen: dict[str, set[str]] = defaultdict(set)
    for digest, label in zip(digests, labels, strict=True):
        seen[digest].add(label)
    pairs = zip(digests, labels, strict=True)
    return [_digest(digest + label) if len(seen[digest]) > 1 else digest for digest, label in pairs]


class ChildDigests:
    """The digests of the bodies of one call, in the handler's order."""

    def __init__(self, each: list[str]) -> None:
        self._each = each
        self.ordered = _digest("".join(each))

    def digest_unordered(self) -> str:
        return _digest("".join(sorted(self._each)))

    def describe(self) -> Json:
        """Returns the form that the step records."""
        return {"each": "".join(self._each), "ordered": self.ordered, "unordered": self.digest_unordered()}

    def find_children(self, recorded: str) -> list[int] | None:
        """Returns the index of each body's child, unless one has none. Equal bodies keep their order."""
        children: dict[str, deque[int]] = defaultdict(deque)
        for index, start in enumerate(range(0, len(recorded), CHILD_DIGEST_CHARS)):
            children[recorded[start : start + CHILD_DIGEST_CHARS]].append(index)
        try:
            return [children[each].popleft() for each in self._each]
        except IndexError:
            return None
