"""The two ways to do a transport's I/O: on the background loop, or by blocking the calling thread."""

import asyncio
import copy
import math
import os
import threading
import time
from collections import defaultdict, deque
from collections.abc import AsyncIterator, Callable, Coroutine, Iterator, Sequence
from contextlib import AbstractAsyncContextManager, asynccontextmanager, closing, suppress
from typing import Any, TypeVar

from .connector import ConnectFailed, Connector
from .http import Address, Connection, Feed, Request, Response
from .process import has_green_sockets
from .sockets import BlockingSocket, LoopSocket

T = TypeVar("T")
# Asks one node whether it is the leader, within a timeout.
Probe = Callable[[float], Coroutine[Any, Any, bool]]

# These limits keep a large `gather`, or many greenlets, within the usual limit of open files.
REQUESTS_MAX = 32
WAITS_MAX = 128
# A search for the leader delays a blocking call, so a node gets little time to respond.
BLOCKING_PROBE_SECONDS = 0.2
# A blocked caller that is next in line for a connection checks this often.
TURN_SECONDS = 0.02


class LimitReached(Exception):
    """The time that `limit` allows has passed."""


def _drain(items: deque[T]) -> Iterator[T]:
    """Removes and yields items, while other threads may do the same."""
    with suppress(IndexError):
        while True:
            yield items.pop()


def is_timeout(error: BaseException) -> bool:
    return isinstance(error.__cause__ if isinstance(error, ConnectFailed) else error, TimeoutError)


class _Pool:
    """The connections of one process. It needs no lock, because a caller removes the one that it uses."""

    def __init__(self, connector: Connector, kind: type[BlockingSocket | LoopSocket]) -> None:
        self._connector = connector
        self._open_socket = kind.connect
        self._idle: defaultdict[Address, deque[Connection]] = defaultdict(deque)

    async def send(self, request: Request, silence: float, receive_timeout: float) -> Response:
        idle = self._idle[request.address]
        connection = _take_reusable(idle) or await self._connect(request, silence)
        try:
            response = await connection.exchange(request, silence, receive_timeout)
        except BaseException:
            connection.close()
            raise
        idle.append(connection)
        if self._connector.is_closed:
            self.discard_idle()
        return response

    async def stream(self, request: Request, silence: float, receive_timeout: float, feed: Feed) -> Response:
        """Reads an event stream on its own connection."""
        with closing(await self._connect(request, silence)) as connection:
            return await connection.exchange(request, silence, receive_timeout, feed)

    def discard_idle(self) -> None:
        for idle in list(self._idle.values()):
            for connection in _drain(idle):
                connection.close()

    async def _connect(self, request: Request, timeout: float) -> Connection:
        return await self._connector.connect(self._open_socket, request.address, timeout)


def _take_reusable(idle: deque[Connection]) -> Connection | None:
    with suppress(IndexError):
        while not (connection := idle.pop()).is_reusable():
            connection.close()
        return connection
    return None


class _LoopPool(_Pool):
    def __init__(self, connector: Connector) -> None:
        super().__init__(connector, LoopSocket)
        self.requests = asyncio.Semaphore(REQUESTS_MAX)
        self.waits = asyncio.Semaphore(WAITS_MAX)
        self.search: asyncio.Future[list[bool]] | None = None


class LoopNetwork:
    """Its coroutines run on the background loop."""

    def __init__(self, connector: Connector) -> None:
        self._connector = connector
        self._pools: dict[int, _LoopPool] = {}

    @property
    def pool(self) -> _LoopPool:
        # A forked child must neither use nor close its parent's connections.
        return self._pools.get(os.getpid()) or self._pools.setdefault(os.getpid(), _LoopPool(self._connector))

    def take_turn(self, is_wait: bool) -> AbstractAsyncContextManager[None]:
        return self.pool.waits if is_wait else self.pool.requests

    async def send(self, request: Request, silence: float, wait: float) -> Response:
        return await self.pool.send(request, silence, silence + wait)

    async def sleep(self, seconds: float) -> None:
        await asyncio.sleep(seconds)

    async def search(self, probes: Sequence[Probe], timeout: float) -> None:
        """Starts the probes in the background."""
        pool = self.pool
        if pool.search is None or pool.search.done():
            pool.search = asyncio.gather(*(probe(timeout) for probe in probes))

    async def limit(self, seconds: float, work: Callable[["Network"], Coroutine[Any, Any, T]]) -> T:
        """Raises `LimitReached` if `work` takes longer than `seconds`."""
        try:
            return await asyncio.wait_for(work(self), seconds)
        except asyncio.TimeoutError:
            raise LimitReached from None

    async def close(self) -> None:
        if search := self.pool.search:
            search.cancel()
            await asyncio.gather(search, return_exceptions=True)
        self.pool.discard_idle()
        await asyncio.sleep(0)  # The loop closes the sockets in its next iteration.


class _BlockingPool(_Pool):
    def __init__(self, connector: Connector) -> None:
        super().__init__(connector, BlockingSocket)
        # The callers in order of arrival. Those at the front may send.
        self.requests: list[object] = []
        self.waits: list[object] = []


class BlockingNetwork:
    """Its coroutines block instead of suspending, so `run_blocking` runs them without an event loop.

    It has no locks, which a fork or a signal handler could find held, and which could block all greenlets.
    """

    def __init__(self, connector: Connector) -> None:
        self._connector = connector
        self._pools: dict[tuple[int, int], _BlockingPool] = {}
        self._deadline = math.inf

    @property
    def pool(self) -> _BlockingPool:
        # A forked child must neither use nor close its parent's connections. A green socket works only in the
        # native thread that created it, and a socket from before the monkey patch would block all greenlets.
        key = (os.getpid(), threading.get_native_id() if has_green_sockets() else 0)
        return self._pools.get(key) or self._pools.setdefault(key, _BlockingPool(self._connector))

    def _clip(self, seconds: float) -> float:
        remaining = self._deadline - time.monotonic()
        if remaining <= 0:
            raise LimitReached
        return min(seconds, remaining)

    @asynccontextmanager
    async def take_turn(self, is_wait: bool) -> AsyncIterator[None]:
        line, size = (self.pool.waits, WAITS_MAX) if is_wait else (self.pool.requests, REQUESTS_MAX)
        caller = object()
        try:
            line.append(caller)
            while rounds := line.index(caller) // size:
                await self.sleep(rounds * TURN_SECONDS)
            yield
        finally:
            line.remove(caller)

    async def send(self, request: Request, silence: float, wait: float) -> Response:
        try:
            return await self.pool.send(request, self._clip(silence), self._clip(silence + wait))
        except OSError as error:
            if is_timeout(error):
                self._clip(0)  # The node is not at fault if the caller's time has run out.
            raise

    async def sleep(self, seconds: float) -> None:
        time.sleep(self._clip(seconds))

    async def search(self, probes: Sequence[Probe], timeout: float) -> None:
        """Runs the probes until one finds the leader."""
        for probe in probes:
            if await probe(min(timeout / len(probes), BLOCKING_PROBE_SECONDS)):
                return

    async def limit(self, seconds: float, work: Callable[["Network"], Coroutine[Any, Any, T]]) -> T:
        """Raises `LimitReached` if `work` takes longer than `seconds`."""
        limited = copy.copy(self)
        limited._deadline = time.monotonic() + seconds
        return await work(limited)

    async def close(self) -> None:
        self.pool.discard_idle()


Network = LoopNetwork | BlockingNetwork


def run_blocking(work: Coroutine[Any, Any, T]) -> T:
    """Runs a coroutine that does all its I/O through a `BlockingNetwork`."""
    try:
        work.send(None)
    except StopIteration as stop:
        result: T = stop.value
        return result
    raise AssertionError("A blocking call awaited an event loop.")
