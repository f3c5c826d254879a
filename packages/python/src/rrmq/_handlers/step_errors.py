"""Records the exception of a step function, and rebuilds it. A handler sees only rebuilt exceptions."""

import json
from collections.abc import Iterator
from contextlib import suppress
from itertools import zip_longest
from typing import Any

from .._common.json import Json
from .._errors import StepFailed
from .._messages.codec import encode
from .failures import CODE_NAMES, STACK_BYTES_MAX, find_context, list_causes, summarize
from .tracebacks import format_stack, shorten

# These sizes keep the error of a step within 8 KiB. The data includes up to five causes.
NAME_BYTES_MAX = 100
DATA_BYTES_MAX = 3900
CAUSES_BYTES_MAX = 2000
CAUSE_MESSAGE_BYTES_MAX = 150
CONTEXT_BYTES_MAX = 400
# Built-in exceptions keep these attributes outside of their `__dict__`.
SLOT_NAMES = ("errno", "strerror", "filename", "filename2")


def _full_name(kind: type) -> str:
    return f"{kind.__module__}.{kind.__qualname__}"


def _list_classes(kind: type) -> list[str]:
    names = [_full_name(each) for each in kind.__mro__ if issubclass(each, Exception)]
    if len(names) > 1:
        names.remove("builtins.Exception")
    return names


def _list_attributes(error: BaseException) -> Iterator[tuple[str, object]]:
    """Yields the attributes that matter most first. A code can be a property."""
    for name in (*CODE_NAMES, "args", *SLOT_NAMES):
        with suppress(Exception):
            if (value := getattr(error, name)) is not None:
                yield name, value
    yield from vars(error).items()


def _dump_data(error: BaseException, bytes_max: int, links: Json) -> Json:
    """Records an exception's classes, and those of its attributes that are small JSON values."""
    classes = _list_classes(type(error))
    data: Json = {"classes": classes, "attributes": {}, **links}
    while classes and len(encode(data)) > bytes_max:
        classes.pop()
    for name, value in _list_attributes(error):
        with suppress(Exception):
            larger = {**data, "attributes": {**data["attributes"], name: value}}
            data = json.loads(encode(larger, bytes_max))
    return data


def _dump_links(error: BaseException, left: list[BaseException], bytes_max: int) -> Json:
    """Records the cause and the members of a group. `left` has the exceptions that may still be recorded."""

    def dump(cause: object) -> list[Json]:
        at = next((at for at, each in enumerate(left) if each is cause), None)
        if at is None:
            return []
        found = left.pop(at)
        message = shorten(summarize(found), CAUSE_MESSAGE_BYTES_MAX)
        data = _dump_data(found, bytes_max - len(encode(message)), {})
        return [{"message": message, "data": {**data, **_dump_links(found, left, bytes_max)}}]

    members = getattr(error, "exceptions", None)
    causes = dump(error.__cause__)
    errors = [each for member in members for each in dump(member)] if isinstance(members, tuple) else []
    return {**({"cause": causes[0]} if causes else {}), **({"errors": errors} if errors else {})}


def _find_first_error(error: BaseException) -> BaseException | None:
    """Returns the exception whose handling has led to this one, through any number of cleanups."""
    seen = {id(error)}
    first = None
    while (context := find_context(error if first is None else first)) is not None and id(
        context
    ) not in seen:
        seen.add(id(context))
        first = context
    return first


def _add_context(data: Json, error: BaseException) -> Json:
    """Adds the first error if it fits, so that the job's reason names it too. Its frames are in the stack."""
    first = _find_first_error(error)
    if first is None:
        return data
    message = shorten(summarize(first), CAUSE_MESSAGE_BYTES_MAX)
    larger = {**data, "context": {"message": message, "data": _dump_data(first, CONTEXT_BYTES_MAX, {})}}
    return larger if len(encode(larger)) <= DATA_BYTES_MAX else data


def dump_error(error: BaseException) -> Json:
    causes = list_causes(error)
    links = _dump_links(error, causes, CAUSES_BYTES_MAX // max(len(causes), 2))
    return {
        "name": shorten(type(error).__name__, NAME_BYTES_MAX),
        "message": summarize(error),
        "stack": format_stack(error, STACK_BYTES_MAX),
        "data": _add_context(_dump_data(error, DATA_BYTES_MAX, links), error),
    }


def _subclasses(kind: type[Exception]) -> Iterator[type]:
    yield kind
    for each in kind.__subclasses__():
        yield from _subclasses(each)


def _create(kind: Any, message: str, data: Json, members: list[Exception]) -> Exception:
    attributes = dict(data["attributes"])
    args = attributes.pop("args", None)
    if members:
        args = [message.rpartition(" (")[0] or message, members]
    args = [message] if args is None else args
    if hasattr(kind, "from_exception_data"):  # Pydantic's errors have no public constructor.
        error: Exception = kind.from_exception_data(message, [])
    else:
        error = kind.__new__(kind, *args)
    error.args = tuple(args)
    vars(error).update(attributes)
    if isinstance(error, OSError):
        for name in attributes.keys() & SLOT_NAMES:
            setattr(error, name, attributes[name])
    return error


def _choose_class(namesakes: list[type], names: list[str]) -> type:
    """Returns the last class whose bases differ least from the recorded ones.

    A subclass can have the name of its base, and the recorded names may have been shortened.
    """
    return min(
        reversed(namesakes),
        key=lambda kind: sum(own != name for own, name in zip_longest(_list_classes(kind), names)),
    )


def _load(stored: Json, classes: dict[str, list[type]]) -> Exception:
    data = stored["data"] if isinstance(stored.get("data"), dict) else {}
    members = [_load(each, classes) for each in data.get("errors", ())] if "classes" in data else []
    error: Exception = StepFailed(stored["message"])
    attributes = data.get("attributes", {}) if "classes" in data else data
    vars(error).update({name: attributes[name] for name in CODE_NAMES if name in attributes})
    for name in data.get("classes", ()):
        with suppress(Exception):
            error = _create(_choose_class(classes[name], data["classes"]), stored["message"], data, members)
            break
    if "classes" in data and "cause" in data:
        error.__cause__ = _load(data["cause"], classes)
    if "classes" in data and "context" in data:
        # The class may be a frozen dataclass.
        BaseException.__setattr__(error, "__context__", _load(data["context"], classes))
    return error


def load_error(stored: Json, original: BaseException | None = None) -> Exception:
    """Rebuilds an exception. Stored data never causes an import or a call to an `__init__`."""
    kinds = list(_subclasses(Exception))
    if original is not None:
        # Classes that are defined inside a function can share a name.
        kinds += (kind for each in (original, *list_causes(original)) for kind in type(each).__mro__)
    classes: dict[str, list[type]] = {}
    for kind in kinds:
        classes.setdefault(_full_name(kind), []).append(kind)
    error = _load(stored, classes)
    return error if original is None else error.with_traceback(original.__traceback__)
