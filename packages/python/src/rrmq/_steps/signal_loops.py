"""The iterators of `job.signals`. Unlike a generator, they survive an exception in one wait."""

from collections.abc import AsyncIterator, Awaitable, Callable, Iterator
from contextlib import suppress
from typing import Any

from .._errors import SignalTimeout


class SignalLoop(Iterator[Any]):
    def __init__(self, wait: Callable[[], object]) -> None:
        self._wait = wait
        self._has_ended = False

    def __next__(self) -> Any:
        if not self._has_ended:
            with suppress(SignalTimeout):
                return self._wait()
        self._has_ended = True
        raise StopIteration


class AsyncSignalLoop(AsyncIterator[Any]):
    def __init__(self, wait: Callable[[], Awaitable[object]]) -> None:
        self._wait = wait
        self._has_ended = False

    async def __anext__(self) -> Any:
        if not self._has_ended:
            with suppress(SignalTimeout):
                return await self._wait()
        self._has_ended = True
        raise StopAsyncIteration
