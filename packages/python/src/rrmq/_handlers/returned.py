"""Decides whether the value that a handler or a step function returned means that its work is done."""

import asyncio
import inspect
from collections.abc import AsyncGenerator, Generator
from concurrent.futures import Future
from contextlib import AsyncContextDecorator, ContextDecorator
from functools import partial
from types import FunctionType, GeneratorType, MethodType

from .._common.missing import Missing
from .._common.receipt import Receipt
from .._errors import Reject

# Inspecting a placeholder would count as its use.
_SCALARS = frozenset({type(None), bool, int, float, str, bytes, Missing})
_COLLECTIONS = (dict, list, tuple, set)
# Other iterators, such as a database cursor, are the result of finished work.
_LAZY_KINDS: tuple[tuple[tuple[type, ...], str], ...] = (
    ((Generator, map, filter, zip, enumerate), "a generator or an iterator. Consume it with a loop"),
    ((AsyncGenerator,), 'an async generator. Consume it with "async for"'),
    ((FunctionType, MethodType, partial), "a function. Call the function"),
    ((ContextDecorator, AsyncContextDecorator), 'a context manager. Enter it with a "with" statement'),
    ((Future,), "a future. Call its result() method"),
)


class UnfinishedWork(Reject, TypeError):
    """Rejects a job whose handler returned lazy work. A retry would repeat the work that did run."""


def _has_ended(value: object) -> bool:
    if isinstance(value, Future | asyncio.Future):
        return value.done() and not value.cancelled() and value.exception() is None
    return isinstance(value, Receipt) or (isinstance(value, GeneratorType) and value.gi_frame is None)


def _describe_lazy(value: object) -> str | None:
    if type(value) in _SCALARS or type(value) in _COLLECTIONS or _has_ended(value):
        return None
    if inspect.isawaitable(value):
        if inspect.iscoroutine(value):
            value.close()
        return "an awaitable. Await it in an async handler, with a client from rrmq.connect_async()"
    if type(value).__module__ == "itertools":
        return "an iterator. Consume it with a loop"
    if any(each.__name__ == "Observable" for each in type(value).__mro__) and hasattr(value, "subscribe"):
        return "an Observable. Wait for it to complete"
    return next((text for kinds, text in _LAZY_KINDS if isinstance(value, kinds)), None)


def require_finished(value: object, subject: str = "The handler") -> object:
    """Rejects the job for a lazy value, because an ack would discard work that has not run."""
    if type(value) in _SCALARS:
        return value
    if isinstance(value, _COLLECTIONS):
        items = value.values() if isinstance(value, dict) else value
        found = [text for item in items if (text := _describe_lazy(item))]
        lazy = f"a {type(value).__name__} that contains {found[0]}" if found else None
    else:
        lazy = _describe_lazy(value)
    if lazy:
        raise UnfinishedWork(f"{subject} returned before its work was done. It returned {lazy}.")
    return value


async def resolve(value: object, subject: str = "The handler") -> object:
    """Awaits a value, and any awaitable that it returns. Another lazy value rejects the job."""
    while type(value) not in _SCALARS and inspect.isawaitable(value):
        awaited, value = value, await value
        # Some connections are awaitable and return themselves.
        if value is awaited:
            return value
    return require_finished(value, subject)
