"""Calls a handler inside its middleware, and keeps a mistake in a middleware from acking the job."""

import inspect
import json
from collections.abc import Callable, Coroutine, Mapping, Sequence
from typing import Any

from .._handlers.returned import require_finished, resolve
from .._platform.process import ending_forks
from .job import BaseJob
from .options import Middleware, WorkerOptions

# A framework integration adds its middleware here, and each new worker puts it outside of its own.
HOST_MIDDLEWARE: list[Middleware] = []
ASYNC_HOST_MIDDLEWARE: list[Middleware] = []
# A handler thread calls these functions before it ends.
THREAD_CLEANUPS: list[Callable[[], None]] = []

# One function for all jobs, or one for each job name.
Handler = Callable[[Any], object] | Mapping[str, Callable[[Any], object]]


def _check_function(subject: str, function: object, *, is_async: bool) -> None:
    if is_async and not callable(function):
        raise TypeError(f"{subject} must be an async function.")
    if not is_async and (not callable(function) or inspect.iscoroutinefunction(function)):
        raise TypeError(f"{subject} must be a regular function. For asyncio, use rrmq.connect_async().")


def check_handler(handler: Handler, options: WorkerOptions, *, is_async: bool) -> Handler:
    """Checks the handler and the hooks, and returns a handler that later changes do not affect."""
    for hook in ("on_completed", "on_failed", "on_dead"):
        if options.get(hook) is not None:
            _check_function(hook, options.get(hook), is_async=is_async)
    if callable(handler) or not isinstance(handler, Mapping):
        _check_function("The handler", handler, is_async=is_async)
        return handler
    if not handler or not all(isinstance(name, str) for name in handler):
        raise TypeError("A mapping of handlers needs at least one job name, and each name must be a string.")
    for name, function in handler.items():
        _check_function(f"The handler for {name!r}", function, is_async=is_async)
    return dict(handler)


def _select(handler: Handler, job: BaseJob[Any]) -> Callable[[Any], object]:
    """Returns the function for a job, after checking its name and then its body."""
    if not callable(handler):
        if job.name is None or job.name not in handler:
            # This is an ordinary failure, because a newer worker may know the name and the body's schema.
            problem = "no name" if job.name is None else f"the unknown name {_quote(job.name)}"
            names = ", ".join(map(_quote, handler))
            raise LookupError(f'The job has {problem}. The known names for topic "{job.topic}" are {names}.')
        handler = handler[job.name]
    # The hook `on_dead` also gets invalid bodies.
    if job._consumer.parent is None:
        job._load_body()
    return handler


def _quote(name: str) -> str:
    return json.dumps(name, ensure_ascii=False)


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


def unwrap(value: object) -> object:
    """Returns a value, or raises it if it is an exception."""
    if isinstance(value, BaseException):
        try:
            raise value
        finally:
            del value  # The traceback refers to this frame, which must not refer back to the exception.
    return value


class _Next:
    """Tracks what one middleware does with its `call_next`."""

    def __init__(self, item: Middleware, job: BaseJob[Any]) -> None:
        self._item = item
        # The result or the exception of the rest of the chain. Its owner clears it to avoid a cycle.
        self.outcome: object = None
        self._job = job
        self._is_called = False
        self._has_ended = False

    @property
    def name(self) -> str:
        return _name(self._item)

    def note_call(self) -> None:
        if self._is_called:
            raise RuntimeError(f"{self.name} called call_next() twice. To retry, raise rrmq.RetryLater.")
        self._is_called = True

    def __enter__(self) -> None:
        """Surrounds the rest of the chain. A generator would cost a measurable share of a short job."""
        self._follow_up_count = len(self._job._follow_ups)

    def __exit__(self, kind: object, error: BaseException | None, trace: object) -> None:
        self._has_ended = True
        if error is not None:
            self.outcome = error
            # Failed work publishes nothing, even if the middleware goes on to ack the job.
            del self._job._follow_ups[self._follow_up_count :]

    def conclude(self, value: object) -> object:
        """Returns the result or the exception of a middleware that has returned `value`."""
        if self._is_called and not self._has_ended:
            raise TypeError(f"{self.name} returned before call_next() had finished. Await it or wait for it.")
        if value is None and not (self._is_called or self._job._delivery.may_return):
            raise TypeError(
                f"{self.name} did not call call_next(). To skip the handler, call job.ack() or return a "
                "value other than None."
            )
        return self.outcome if value is None else require_finished(value, self.name)


def call_handler(middleware: Sequence[Middleware], handler: Handler, job: BaseJob[Any]) -> object:
    """Returns the job's result, or raises the exception that decides the job."""
    if not middleware:
        function = _select(handler, job)
        with ending_forks():
            return unwrap(require_finished(function(job)))
    rest = _Next(middleware[0], job)

    def call_next() -> object:
        rest.note_call()
        with rest:
            rest.outcome = call_handler(middleware[1:], handler, job)
        return rest.outcome

    try:
        return unwrap(rest.conclude(middleware[0](job, call_next)))
    finally:
        rest.outcome = None


async def call_handler_async(middleware: Sequence[Middleware], handler: Handler, job: BaseJob[Any]) -> object:
    """Works like `call_handler`, for an asyncio worker."""
    if not middleware:
        function = _select(handler, job)
        with ending_forks():
            return unwrap(await resolve(function(job)))
    rest, has_returned = _Next(middleware[0], job), False

    async def run_rest() -> object:
        # A task that the middleware did not await must not start the handler of a failed job.
        if not has_returned:
            with rest:
                rest.outcome = await call_handler_async(middleware[1:], handler, job)
        return rest.outcome

    def call_next() -> Coroutine[Any, Any, object]:
        rest.note_call()
        return run_rest()

    try:
        return unwrap(rest.conclude(await middleware[0](job, call_next)))
    finally:
        has_returned = True
        rest.outcome = None
