"""The placeholder for a value that a step has produced, but that the handler cannot have."""

from collections.abc import Callable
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


class Missing:
    """Calls `on_use`, which must raise, whatever is done with it. Only `repr` works, for debuggers."""

    __slots__ = ("_on_use",)

    def __init__(self, on_use: Callable[[], NoReturn]) -> None:
        object.__setattr__(self, "_on_use", on_use)

    def __repr__(self) -> str:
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
