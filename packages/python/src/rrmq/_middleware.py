"""Calls a handler inside its middleware, and keeps a mistake in a middleware from acking the job."""

import inspect
from collections.abc import Callable, Coroutine, Iterator, Sequence
from contextlib import contextmanager
from typing import Any

from ._consumer import Middleware
from ._job import BaseJob
from ._process import ending_forks
from ._returned import require_finished, resolve

# A framework integration adds its middleware here, and each new worker puts it outside of its own.
HOST_MIDDLEWARE: list[Middleware] = []
ASYNC_HOST_MIDDLEWARE: list[Middleware] = []


def _name(item: object) -> str:
    return f"The middleware {getattr(item, '__name__', type(item).__name__)}"


def check_middleware(items: Sequence[Middleware] | None, *, is_async: bool) -> tuple[Middleware, ...]:
    if items is not None and not (isinstance(items, Sequence) and all(map(callable, items))):
        raise TypeError(f"middleware must be a list of functions, but it is {items!r}.")
    for item in items or ():
        if any(map(inspect.iscoroutinefunction, (item, type(item).__call__))) != is_async:
            kind = "an async function in an asyncio" if is_async else "a regular function in a synchronous"
            raise TypeError(f"{_name(item)} must be {kind} worker.")
    return (*(ASYNC_HOST_MIDDLEWARE if is_async else HOST_MIDDLEWARE), *(items or ()))


def _unwrap(value: object) -> object:
    if isinstance(value, BaseException):
        raise value
    return value


class _Next:
    """Tracks what one middleware does with its `call_next`."""

    def __init__(self, item: Middleware, job: BaseJob[Any]) -> None:
        self.name = _name(item)
        # The result or the exception of the rest of the chain.
        self.outcome: object = None
        self._job = job
        self._is_called = False
        self._has_ended = False

    def note_call(self) -> None:
        if self._is_called:
            raise RuntimeError(f"{self.name} called call_next() twice. To retry, raise rrmq.RetryLater.")
        self._is_called = True

    @contextmanager
    def running(self) -> Iterator[None]:
        count = len(self._job._follow_ups)
        try:
            yield
        except BaseException as error:
            self.outcome = error
            # Failed work publishes nothing, even if the middleware goes on to ack the job.
            del self._job._follow_ups[count:]
            raise
        finally:
            self._has_ended = True

    def conclude(self, value: object) -> object:
        """Returns or raises the outcome of a middleware that has returned `value`."""
        if self._is_called and not self._has_ended:
            raise TypeError(f"{self.name} returned before call_next() had finished. Await it or wait for it.")
        if value is None and not self._is_called:
            raise TypeError(
                f"{self.name} did not call call_next(). To skip the handler, return a value other than None."
            )
        return _unwrap(self.outcome if value is None else require_finished(value, self.name))


def call_handler(
    middleware: Sequence[Middleware], handler: Callable[[Any], object], job: BaseJob[Any]
) -> object:
    """Returns the job's result, or raises the exception that decides the job."""
    if not middleware:
        job._load_body()
        with ending_forks():
            return _unwrap(require_finished(handler(job)))
    rest = _Next(middleware[0], job)

    def call_next() -> object:
        rest.note_call()
        with rest.running():
            rest.outcome = call_handler(middleware[1:], handler, job)
        return rest.outcome

    return rest.conclude(middleware[0](job, call_next))


async def call_handler_async(
    middleware: Sequence[Middleware], handler: Callable[[Any], object], job: BaseJob[Any]
) -> object:
    """Works like `call_handler`, for an asyncio worker."""
    if not middleware:
        job._load_body()
        with ending_forks():
            return _unwrap(await resolve(handler(job)))
    rest, has_returned = _Next(middleware[0], job), False

    async def run_rest() -> object:
        # A task that the middleware did not await must not start the handler of a failed job.
        if not has_returned:
            with rest.running():
                rest.outcome = await call_handler_async(middleware[1:], handler, job)
        return rest.outcome

    def call_next() -> Coroutine[Any, Any, object]:
        rest.note_call()
        return run_rest()

    try:
        return rest.conclude(await middleware[0](job, call_next))
    finally:
        has_returned = True
