"""The two ways to do a transport's I/O: on the background loop, or by blocking the calling thread."""

import asyncio
import copy
import encodings.idna  # noqa: F401
import math
import os
import socket
import ssl
import threading
import time
from collections import deque
from collections.abc import AsyncIterator, Callable, Coroutine, Iterator, Sequence
from contextlib import AbstractAsyncContextManager, asynccontextmanager, suppress
from typing import Any, TypeVar

# Otherwise, the first request imports httpcore and the IDNA codec. A fork at that time deadlocks the child.
import httpcore  # noqa: F401
import httpx

T = TypeVar("T")
# Asks one node whether it is the leader, within a timeout.
Probe = Callable[[float], Coroutine[Any, Any, bool]]
# Takes the next bytes of an event stream, and returns whether the stream is finished.
Feed = Callable[[bytes], bool]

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


def _is_event_stream(response: httpx.Response) -> bool:
    return response.is_success and "text/event-stream" in response.headers.get("Content-Type", "")


class Connector:
    """The state that all of a client's connections share."""

    def __init__(self, context: ssl.SSLContext | None) -> None:
        self.is_closed = False
        self._is_default = context is None
        self._context = context or httpx.create_ssl_context()
        self._class = ssl.SSLContext

    def get_ssl_context(self) -> ssl.SSLContext:
        # A context stops working when gevent patches the ssl module, as it does after gunicorn's --preload.
        if self._is_default and self._class is not ssl.SSLContext:
            self._context, self._class = httpx.create_ssl_context(), ssl.SSLContext
        return self._context


class _LoopPool:
    """Each connection has its own httpx client, because httpx's pool takes quadratic time."""

    def __init__(self) -> None:
        self.idle: deque[httpx.AsyncClient] = deque()
        self.requests = asyncio.Semaphore(REQUESTS_MAX)
        self.waits = asyncio.Semaphore(WAITS_MAX)
        self.search: asyncio.Future[list[bool]] | None = None


class LoopNetwork:
    """Its coroutines run on the background loop."""

    def __init__(self, connector: Connector) -> None:
        self._connector = connector
        self._pools: dict[int, _LoopPool] = {}

    @property
    def _pool(self) -> _LoopPool:
        # A forked child must neither use nor close its parent's connections.
        return self._pools.get(os.getpid()) or self._pools.setdefault(os.getpid(), _LoopPool())

    def take_turn(self, is_wait: bool) -> AbstractAsyncContextManager[None]:
        return self._pool.waits if is_wait else self._pool.requests

    async def send(self, method: str, url: str, silence: float, wait: float, **parts: Any) -> httpx.Response:
        idle = self._pool.idle
        http = next(_drain(idle), None) or httpx.AsyncClient(verify=self._connector.get_ssl_context())
        try:
            timeout = httpx.Timeout(silence, read=silence + wait)
            return await http.request(method, url, timeout=timeout, **parts)
        finally:
            # httpx has closed the connection if the request failed.
            if self._connector.is_closed:
                await http.aclose()
            else:
                idle.append(http)

    async def stream(self, url: str, feed: Feed, **parts: Any) -> httpx.Response | None:
        """Reads an event stream on its own connection. Returns the response if it is not a stream."""
        http = httpx.AsyncClient(verify=self._connector.get_ssl_context())
        async with http, http.stream("GET", url, **parts) as response:
            if not _is_event_stream(response):
                await response.aread()
                return response
            async for chunk in response.aiter_bytes():
                if feed(chunk):
                    return None
        raise httpx.ReadError("The response ended early")

    async def sleep(self, seconds: float) -> None:
        await asyncio.sleep(seconds)

    async def search(self, probes: Sequence[Probe], timeout: float) -> None:
        """Starts the probes in the background."""
        pool = self._pool
        if pool.search is None or pool.search.done():
            pool.search = asyncio.gather(*(probe(timeout) for probe in probes))

    async def limit(self, seconds: float, work: Callable[["Network"], Coroutine[Any, Any, T]]) -> T:
        """Raises `LimitReached` if `work` takes longer than `seconds`."""
        try:
            return await asyncio.wait_for(work(self), seconds)
        except asyncio.TimeoutError:
            raise LimitReached from None

    async def discard_idle(self) -> None:
        await asyncio.shield(asyncio.gather(*(http.aclose() for http in _drain(self._pool.idle))))

    async def close(self) -> None:
        if search := self._pool.search:
            search.cancel()
            await asyncio.gather(search, return_exceptions=True)
        await self.discard_idle()


class _BlockingPool:
    def __init__(self) -> None:
        self.idle: deque[httpx.Client] = deque()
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
    def _pool(self) -> _BlockingPool:
        # A forked child must neither use nor close its parent's connections. A green socket works only in the
        # native thread that created it, and a socket from before the monkey patch would block all greenlets.
        is_green = socket.socket.__module__.startswith(("gevent", "eventlet"))
        key = (os.getpid(), threading.get_native_id() if is_green else 0)
        return self._pools.get(key) or self._pools.setdefault(key, _BlockingPool())

    def _clip(self, seconds: float) -> float:
        remaining = self._deadline - time.monotonic()
        if remaining <= 0:
            raise LimitReached
        return min(seconds, remaining)

    @asynccontextmanager
    async def take_turn(self, is_wait: bool) -> AsyncIterator[None]:
        line, size = (self._pool.waits, WAITS_MAX) if is_wait else (self._pool.requests, REQUESTS_MAX)
        caller = object()
        try:
            line.append(caller)
            while rounds := line.index(caller) // size:
                await self.sleep(rounds * TURN_SECONDS)
            yield
        finally:
            line.remove(caller)

    async def send(self, method: str, url: str, silence: float, wait: float, **parts: Any) -> httpx.Response:
        timeout = httpx.Timeout(self._clip(silence), read=self._clip(silence + wait))
        idle = self._pool.idle
        http = next(_drain(idle), None) or httpx.Client(verify=self._connector.get_ssl_context())
        try:
            response = http.request(method, url, timeout=timeout, **parts)
        except BaseException as error:
            # An interrupt can leave the client in any state.
            http.close()
            if isinstance(error, httpx.TimeoutException):
                self._clip(0)  # The node is not at fault if the caller's time has run out.
            raise
        idle.append(http)
        if self._connector.is_closed:
            await self.discard_idle()
        return response

    async def stream(self, url: str, feed: Feed, **parts: Any) -> httpx.Response | None:
        """Reads an event stream on its own connection. Returns the response if it is not a stream."""
        with httpx.stream("GET", url, verify=self._connector.get_ssl_context(), **parts) as response:
            if not _is_event_stream(response):
                response.read()
                return response
            if any(map(feed, response.iter_bytes())):
                return None
        raise httpx.ReadError("The response ended early")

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

    async def discard_idle(self) -> None:
        for http in _drain(self._pool.idle):
            http.close()

    async def close(self) -> None:
        await self.discard_idle()


Network = LoopNetwork | BlockingNetwork


def run_blocking(work: Coroutine[Any, Any, T]) -> T:
    """Runs a coroutine that does all its I/O through a `BlockingNetwork`."""
    try:
        work.send(None)
    except StopIteration as stop:
        result: T = stop.value
        return result
    raise AssertionError("A blocking call awaited an event loop.")
