"""Formats a traceback within a size limit, so that no message pushes out a frame or an earlier error."""

import os
import re
import traceback
from collections.abc import Iterable
from itertools import groupby
from typing import Literal, NamedTuple

from .._messages.codec import encode

# A shortened traceback has one exception for each of these, so that each keeps its innermost frame.
EXCEPTION_BYTES_MIN = 500

_SDK_FOLDER = os.path.dirname(os.path.dirname(__file__)) + os.sep
_FRAME = re.compile(r'[ |]+(?:File "|\[Previous line)')
_HEADING = re.compile(
    r"[ +|\n]*(?:(?:Exception Group )?Traceback \(most recent|During handling of|The above exception|[-+]{3})"
)
_OMISSION = "    ... {} more frames\n"

Kind = Literal["frames", "heading", "message"]


class _Part(NamedTuple):
    kind: Kind
    chunks: list[str]


def shorten(text: str, bytes_max: int) -> str:
    text = text[:bytes_max].encode(errors="replace").decode()
    while text and len(encode(text)) > bytes_max:
        text = text[: len(text) * 9 // 10]
    return text


def _measure(chunks: Iterable[str]) -> int:
    return len(encode("".join(chunks)))


def _classify(chunk: str) -> Kind:
    if _FRAME.match(chunk):
        return "frames"
    return "heading" if _HEADING.match(chunk) else "message"


def _cut(text: str, bytes_max: int) -> str:
    """Drops the middle of a text. A frame ends with its function, and many messages with their point."""
    half_bytes = max(bytes_max - len(encode("…")), 0) // 2
    return f"{shorten(text, half_bytes)}…{shorten(text[::-1], half_bytes)[::-1]}"


def _shorten_frames(frames: list[str], bytes_max: int) -> str:
    """Drops the source code, and then the frames in the middle, which tend to be those of libraries."""
    lines = [each.partition("\n")[0] + "\n" for each in frames]
    if _measure(lines) <= bytes_max:
        return "".join(lines)
    omitted = list(lines)
    outer: list[str] = []
    inner: list[str] = []
    while omitted:
        kept, at = (outer, 0) if len(inner) > len(outer) else (inner, -1)
        if _measure([*outer, *inner, omitted[at], _OMISSION.format(len(lines))]) > bytes_max:
            break
        kept.append(omitted.pop(at))
    if not inner:
        return lines[-1] if _measure(lines[-1:]) <= bytes_max else _cut(lines[-1], bytes_max)
    return "".join([*outer, _OMISSION.format(len(omitted)), *reversed(inner)])


def _drop_middle(parts: list[_Part], exceptions_max: int) -> list[_Part]:
    """Keeps the first exception and the last ones. Each exception ends with its message."""
    ends = [at + 1 for at, each in enumerate(parts) if each.kind == "message"]
    return parts if len(ends) <= exceptions_max else parts[: ends[0]] + parts[ends[-exceptions_max] :]


def _fit(parts: list[_Part], bytes_max: int) -> str:
    """Joins the parts, and shortens the longest ones first."""
    left_bytes = bytes_max - sum(_measure(each.chunks) for each in parts if each.kind == "heading")
    sizes = {at: _measure(each.chunks) for at, each in enumerate(parts) if each.kind != "heading"}
    texts = ["".join(each.chunks) for each in parts]
    for done, at in enumerate(sorted(sizes, key=sizes.__getitem__)):
        share_bytes = left_bytes // (len(sizes) - done)
        if sizes[at] > share_bytes:
            kind, chunks = parts[at]
            texts[at] = (
                _shorten_frames(chunks, share_bytes) if kind == "frames" else _cut(texts[at], share_bytes)
            )
        left_bytes -= _measure([texts[at]])
    return "".join(texts)


def format_stack(error: BaseException, bytes_max: int) -> str:
    described = traceback.TracebackException.from_exception(error, compact=True)
    # The cluster keeps only the start of an earlier attempt's reason, which the SDK's frames would fill.
    frames = described.stack
    last = max((at for at, each in enumerate(frames) if not each.filename.startswith(_SDK_FOLDER)), default=0)
    frames[:last] = [each for each in frames[:last] if not each.filename.startswith(_SDK_FOLDER)]
    chunks = [each.encode(errors="replace").decode() for each in described.format()]
    if _measure(chunks) <= bytes_max:
        return "".join(chunks)
    parts = [_Part(kind, list(group)) for kind, group in groupby(chunks, _classify)]
    parts = _drop_middle(parts, max(bytes_max // EXCEPTION_BYTES_MIN, 2))
    # The headings of nested groups can exceed the limit by themselves.
    return shorten(_fit(parts, bytes_max), bytes_max)
