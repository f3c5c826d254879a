"""Converts exceptions to the forms that the cluster stores, and back."""

import json
import re
import traceback
from collections.abc import Iterator
from contextlib import suppress
from typing import Any

from ._errors import Reject, RetryLater, StepFailed
from ._messages import Json, encode

# These sizes keep a reason within 4 KiB and the error of a step within 8 KiB.
SUMMARY_BYTES_MAX = 1000
STACK_BYTES_MAX = 3000
DATA_BYTES_MAX = 3500
REASON_BYTES_MAX = 4096
CAUSE_BYTES_MAX = 300

# These limits are the same as in the TypeScript SDK.
ERRORS_MAX = 6
CODE_CHARS_MAX = 100
TITLE_START_CHARS = 100


def _shorten(text: str, bytes_max: int) -> str:
    text = text[:bytes_max].encode(errors="replace").decode()
    while len(encode(text)) > bytes_max:
        text = text[: len(text) * 9 // 10]
    return text


def _summarize(error: BaseException) -> str:
    try:
        return _shorten(str(error), SUMMARY_BYTES_MAX)
    except Exception:
        return type(error).__name__


def _format_stack(error: BaseException, bytes_max: int = STACK_BYTES_MAX) -> str:
    # The innermost frames come last, so the end of a long traceback is kept.
    return _shorten("".join(traceback.format_exception(error))[::-1], bytes_max)[::-1]


def _read_code(error: BaseException) -> str:
    # PostgreSQL drivers call their code `sqlstate` or `pgcode`.
    for name in ("code", "sqlstate", "pgcode"):
        with suppress(Exception):
            value = getattr(error, name)
            is_code = isinstance(value, str | int) and not isinstance(value, bool)
            if is_code and re.fullmatch(rf"[^\r\n]{{1,{CODE_CHARS_MAX}}}", str(value)):
                return _shorten(str(value), CODE_CHARS_MAX + 2)
    return ""


def _with_code(title: str, error: BaseException) -> str:
    """Adds an exception's code to the first line of its title."""
    code = _read_code(error)
    line = re.split(r"[\r\n]", title)[0]
    # A number in a message could be anything, so a numeric code is always added.
    if not code or (code[0].isalpha() and code in re.split(r"[^\w-]", line[:TITLE_START_CHARS])):
        return title
    return f"{line.rstrip()} [code: {code}]{title[len(line) :]}"


def _list_causes(error: BaseException) -> list[BaseException]:
    """Returns an exception's explicit causes and the members of any exception group, each once."""
    found = [error]
    for each in found:
        members = getattr(each, "exceptions", None)
        for cause in (each.__cause__, *(members if isinstance(members, tuple) else ())):
            is_new = all(cause is not other for other in found)
            if isinstance(cause, BaseException) and is_new and len(found) < ERRORS_MAX:
                found.append(cause)
    return found[1:]


def describe(error: BaseException) -> str:
    """Returns a failure reason. The causes precede the traceback, because a long traceback loses them."""
    is_expected = isinstance(error, Reject | RetryLater)
    name = "" if is_expected else f"{type(error).__name__}: "
    text = _with_code(name + _summarize(error), error)
    for cause in _list_causes(error):
        title = _shorten(f"{type(cause).__name__}: {_summarize(cause)}", CAUSE_BYTES_MAX)
        text += f"\nCaused by: {_with_code(title, cause)}"
    traced = error.__cause__ if is_expected else error
    if traced is None:
        return text
    left_bytes = max(REASON_BYTES_MAX - len(encode(text)), CAUSE_BYTES_MAX)
    return f"{text}\n{_format_stack(traced, min(left_bytes, STACK_BYTES_MAX))}"


def flatten(error: BaseException) -> list[BaseException]:
    """Returns an exception and, if it is an exception group, all of its members."""
    members = getattr(error, "exceptions", None)
    if not isinstance(members, tuple):
        return [error]
    return [error, *(each for member in members for each in flatten(member))]


def _full_name(kind: type) -> str:
    return f"{kind.__module__}.{kind.__qualname__}"


def dump_error(error: BaseException) -> Json:
    """Records an exception's classes, and those arguments and attributes that are small JSON values."""
    classes = [_full_name(kind) for kind in type(error).__mro__ if issubclass(kind, Exception)]
    if type(error) is not Exception:
        classes.remove("builtins.Exception")
    data: Json = {"classes": classes, "attributes": {}}
    for name, value in {"args": error.args, **vars(error)}.items():
        with suppress(TypeError, ValueError, RecursionError):
            larger = {**data, "attributes": {**data["attributes"], name: value}}
            data = json.loads(encode(larger, DATA_BYTES_MAX))
    return {
        "name": type(error).__name__,
        "message": _summarize(error),
        "stack": _format_stack(error),
        "data": data,
    }


def _subclasses(kind: type[Exception]) -> Iterator[type]:
    yield kind
    for each in kind.__subclasses__():
        yield from _subclasses(each)


def load_error(stored: Json) -> Exception:
    """Rebuilds an exception. Stored data never causes an import or a call to an `__init__`."""
    data = stored["data"] if isinstance(stored.get("data"), dict) else {}
    loaded: Json = {_full_name(kind): kind for kind in _subclasses(Exception)}
    for name in data.get("classes", ()):
        with suppress(Exception):
            kind: Any = loaded[name]
            attributes = dict(data["attributes"])
            args = attributes.pop("args", None)
            args = [stored["message"]] if args is None else args
            if hasattr(kind, "from_exception_data"):  # Pydantic's errors have no public constructor.
                error: Exception = kind.from_exception_data(stored["message"], [])
            else:
                error = kind.__new__(kind, *args)
            error.args = tuple(args)
            vars(error).update(attributes)
            return error
    return StepFailed(stored["message"])
