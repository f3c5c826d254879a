"""Makes `inspect.iscoroutinefunction` true for a callable that returns an awaitable.

Dispatchers such as python-socketio and Blinker await a callback only if that function says so. Before Python
3.12, it knows no marker, and reads a flag of the callable's code instead.
"""

import asyncio
import inspect
import sys
from collections.abc import Callable
from types import FunctionType, MethodType
from typing import Any, TypeVar, cast

F = TypeVar("F", bound=Callable[..., Any])


def mark_async(target: Any, function: Callable[..., Any]) -> None:
    """Marks a callable object, which has the parameters of `function`."""
    if sys.version_info >= (3, 12):
        inspect.markcoroutinefunction(target)
        return
    target._is_coroutine = vars(asyncio.coroutines)["_is_coroutine"]
    # This copy of the code is only inspected, and never runs.
    code = function.__code__
    target.__code__ = code.replace(co_flags=code.co_flags | inspect.CO_COROUTINE)
    target.__defaults__ = function.__defaults__
    target.__kwdefaults__ = function.__kwdefaults__


class _Method:
    """Stands in for a function, whose own code cannot have the flag without becoming a coroutine."""

    # `functools.wraps` copies `__dict__`, which must not replace an attribute of the wrapper.
    __slots__ = ("__dict__", "__weakref__", "_function")

    def __init__(self, function: Callable[..., Any]) -> None:
        self._function = function
        self.__doc__ = function.__doc__
        self.__module__ = function.__module__

    def __getattribute__(self, name: str) -> Any:
        # `mock.create_autospec` and `mock.patch` bind only what `isinstance` takes for a function.
        return FunctionType if name == "__class__" else object.__getattribute__(self, name)

    def __getattr__(self, name: str) -> Any:
        return getattr(self._function, name)

    def __reduce__(self) -> str:
        """Pickles and copies the method by its path, like a function."""
        return self._function.__qualname__

    def __get__(self, instance: object, owner: object = None) -> object:
        return self if instance is None else MethodType(self, instance)

    def __call__(self, /, *args: Any, **kwargs: Any) -> Any:
        return self._function(*args, **kwargs)


def async_method(function: F) -> F:
    """Marks a regular method."""
    method = function if sys.version_info >= (3, 12) else _Method(function)
    mark_async(method, function)
    return cast(F, method)
