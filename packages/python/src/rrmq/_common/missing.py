"""The placeholder for a value that a step has produced, but that the handler cannot have."""

import sys
from collections.abc import Callable, Iterator
from types import FrameType
from typing import Any, NoReturn

_OPERATORS = [
    "add",
    "sub",
    "mul",
    "matmul",
    "truediv",
    "floordiv",
    "mod",
    "divmod",
    "pow",
    "lshift",
    "rshift",
    "and",
    "xor",
    "or",
]
_USES = [
    *[
        "getattribute",
        "setattr",
        "delattr",
        "getitem",
        "setitem",
        "delitem",
        "call",
        "iter",
        "next",
        "reversed",
        "len",
        "contains",
    ],
    *[
        "bool",
        "int",
        "float",
        "complex",
        "index",
        "round",
        "trunc",
        "floor",
        "ceil",
        "abs",
        "neg",
        "pos",
        "invert",
        "str",
        "bytes",
        "format",
        "fspath",
    ],
    *["eq", "ne", "lt", "le", "gt", "ge", "hash", "enter", "exit", "aenter", "aexit", "aiter", "anext"],
    *_OPERATORS,
    *(f"r{name}" for name in _OPERATORS),
]


def _walk_stack(frame: FrameType | None) -> Iterator[FrameType]:
    while frame:
        yield frame
        frame = frame.f_back


def _get_module(frame: FrameType) -> str:
    return str(frame.f_globals.get("__name__"))


class Missing:
    """Calls `on_use`, which must raise, whatever is done with it.

    Debuggers, test runners and error reporters call `repr` on every local variable. A `repr` is therefore a
    use only in the module that has received the placeholder.
    """

    __slots__ = ("_on_use", "_receiver")

    def __init__(self, on_use: Callable[[], NoReturn]) -> None:
        modules = map(_get_module, _walk_stack(sys._getframe()))
        receiver = next((each for each in modules if each.partition(".")[0] != "rrmq"), None)
        object.__setattr__(self, "_on_use", on_use)
        object.__setattr__(self, "_receiver", receiver)

    def __repr__(self) -> str:
        callers = list(_walk_stack(sys._getframe().f_back))
        # Those tools also reach the module through the `__repr__` of its classes, and a debugger's prompt
        # evaluates source without a file.
        if (
            callers
            and _get_module(callers[0]) == object.__getattribute__(self, "_receiver")
            and not callers[0].f_code.co_filename.startswith("<")
            and all(each.f_code.co_name != "__repr__" for each in callers)
        ):
            use_missing(self)
        return "<the missing result of a step>"


def use_missing(placeholder: Missing, *_args: Any, **_kwargs: Any) -> NoReturn:
    on_use: Callable[[], NoReturn] = object.__getattribute__(placeholder, "_on_use")
    on_use()


for _name in _USES:
    setattr(Missing, f"__{_name}__", use_missing)


class ContainsMissing(ValueError):
    """A result contains a placeholder. Its encoder decides whether that counts as a use."""

    def __init__(self, placeholder: Missing) -> None:
        super().__init__("It contains the missing result of another step.")
        self.placeholder = placeholder
