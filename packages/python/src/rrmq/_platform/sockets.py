"""Byte streams with one interface, so that the same coroutines speak HTTP with or without an event loop."""

import asyncio
import os
import socket
import ssl
import weakref
from collections.abc import Callable
from contextlib import suppress
from functools import partial
from typing import Protocol, TypeVar, cast

T = TypeVar("T")

CHUNK_BYTES = 64 * 1024
# A host's next address is tried after this delay, which RFC 8305 recommends.
NEXT_ADDRESS_SECONDS = 0.25


class Socket(Protocol):
    """Its methods raise `OSError`, which is a `TimeoutError` if no data has moved for `timeout` seconds."""

    async def send(self, data: bytes, timeout: float) -> None: ...

    async def receive(self, timeout: float) -> bytes:
        """Returns the next bytes, or none at the end of the stream."""

    def is_idle(self) -> bool:
        """Returns whether the socket is open and has nothing to receive."""

    def close(self) -> None: ...


class BlockingSocket:
    """Its coroutines block instead of suspending."""

    def __init__(self, raw: socket.socket) -> None:
        self._raw = raw

    @classmethod
    async def connect(cls, host: str, port: int, timeout: float) -> Socket:
        raw = socket.create_connection((host, port), timeout)
        raw.setsockopt(socket.IPPROTO_TCP, socket.TCP_NODELAY, 1)
        return cls(raw)

    async def send(self, data: bytes, timeout: float) -> None:
        # `sendall` would limit the total time, which a large request on a slow link can exceed.
        self._raw.settimeout(timeout)
        rest = memoryview(data)
        while rest:
            rest = rest[self._raw.send(rest) :]

    async def receive(self, timeout: float) -> bytes:
        self._raw.settimeout(timeout)
        return self._raw.recv(CHUNK_BYTES)

    def is_idle(self) -> bool:
        try:
            self._raw.settimeout(0)
            self._raw.recv(1)
        except OSError as error:
            return isinstance(error, BlockingIOError)
        return False

    def close(self) -> None:
        self._raw.close()


class _Events(asyncio.BufferedProtocol):
    """Collects what the event loop reports about a socket. It is cheaper than asyncio's streams."""

    def __init__(self) -> None:
        self.transport: asyncio.Transport | None = None
        self.received: list[bytes] = []
        self.is_writable = True
        self.has_ended = False
        self.error: Exception | None = None
        self._pid = os.getpid()
        self._buffer = memoryview(bytearray(CHUNK_BYTES))
        self._waiter: asyncio.Future[bool] | None = None

    def connection_made(self, transport: asyncio.BaseTransport) -> None:
        self.transport = cast(asyncio.Transport, transport)

    def get_buffer(self, sizehint: int) -> memoryview:
        return self._buffer

    def buffer_updated(self, nbytes: int) -> None:
        self.received.append(bytes(self._buffer[:nbytes]))
        self._wake()

    def pause_writing(self) -> None:
        self.is_writable = False

    def resume_writing(self) -> None:
        self.is_writable = True
        self._wake()

    def eof_received(self) -> None:
        self.connection_lost(None)

    def connection_lost(self, exc: Exception | None) -> None:
        self.has_ended, self.error = True, exc
        self._wake()

    def abort(self) -> None:
        # A forked child shares its parent's epoll instance, from which it must not remove the socket.
        if self.transport and os.getpid() == self._pid:
            self.transport.abort()

    async def wait(self, timeout: float) -> None:
        loop = asyncio.get_running_loop()
        self._waiter = loop.create_future()
        timer = loop.call_later(timeout, self._wake, True)
        try:
            if await self._waiter:
                raise TimeoutError("timed out")
        finally:
            timer.cancel()

    def _wake(self, is_timeout: bool = False) -> None:
        if self._waiter and not self._waiter.done():
            self._waiter.set_result(is_timeout)


def _abort_soon(loop: asyncio.AbstractEventLoop, events: _Events) -> None:
    with suppress(RuntimeError):  # The loop may be closed.
        loop.call_soon_threadsafe(events.abort)


class LoopSocket:
    """Its methods run on an event loop."""

    def __init__(self) -> None:
        self._events = _Events()
        # The loop refers to every open socket, so a client that is dropped without `close` would leak them.
        self._finalizer = weakref.finalize(self, _abort_soon, asyncio.get_running_loop(), self._events)
        self._finalizer.atexit = False

    @classmethod
    async def connect(cls, host: str, port: int, timeout: float) -> Socket:
        self, loop = cls(), asyncio.get_running_loop()
        events = self._events
        connecting = loop.create_task(
            loop.create_connection(lambda: events, host, port, happy_eyeballs_delay=NEXT_ADDRESS_SECONDS)
        )
        try:
            # Before Python 3.12, `wait_for` can swallow a cancellation.
            if not (await asyncio.wait([connecting], timeout=timeout))[0]:
                raise TimeoutError("timed out")
            connecting.result()
        except BaseException:
            connecting.cancel()
            self.close()
            raise
        return self

    async def send(self, data: bytes, timeout: float) -> None:
        events, view = self._events, memoryview(data)
        assert events.transport
        for start in range(0, len(data), CHUNK_BYTES):
            if events.has_ended or events.transport.is_closing():
                raise ConnectionResetError("The connection was closed")
            events.transport.write(view[start : start + CHUNK_BYTES])
            while not (events.is_writable or events.has_ended):
                await events.wait(timeout)

    async def receive(self, timeout: float) -> bytes:
        events = self._events
        while not (events.received or events.has_ended):
            await events.wait(timeout)
        if events.error and not events.received:
            raise events.error
        chunks, events.received = events.received, []
        return b"".join(chunks)

    def is_idle(self) -> bool:
        return not (self._events.received or self._events.has_ended)

    def close(self) -> None:
        self._finalizer.detach()
        self._events.abort()


class TlsSocket:
    """Encrypts another socket, which may itself be encrypted if it leads to a proxy."""

    def __init__(self, inner: Socket, context: ssl.SSLContext, host: str) -> None:
        self._inner = inner
        self._incoming, self._outgoing = ssl.MemoryBIO(), ssl.MemoryBIO()
        context.set_alpn_protocols(["http/1.1"])
        self._tls = context.wrap_bio(self._incoming, self._outgoing, server_hostname=host)

    @classmethod
    async def start(cls, inner: Socket, context: ssl.SSLContext, host: str, timeout: float) -> Socket:
        self = cls(inner, context, host)
        await self._run(self._tls.do_handshake, timeout)
        return self

    async def send(self, data: bytes, timeout: float) -> None:
        rest = memoryview(data)
        while rest:
            rest = rest[await self._run(partial(self._tls.write, rest[:CHUNK_BYTES]), timeout) :]

    async def receive(self, timeout: float) -> bytes:
        try:
            return await self._run(partial(self._tls.read, CHUNK_BYTES), timeout)
        except (ssl.SSLEOFError, ssl.SSLZeroReturnError):
            # Many servers close without TLS's notification. HTTP's framing reveals a truncated response.
            return b""

    def is_idle(self) -> bool:
        return not self._incoming.pending and self._inner.is_idle()

    def close(self) -> None:
        self._inner.close()

    async def _run(self, operation: Callable[[], T], timeout: float) -> T:
        """Exchanges encrypted data until `operation` succeeds."""
        while True:
            try:
                result = operation()
            except ssl.SSLWantReadError:
                pass
            else:
                await self._flush(timeout)
                return result
            await self._flush(timeout)
            if not (data := await self._inner.receive(timeout)):
                raise ssl.SSLEOFError(ssl.SSL_ERROR_EOF, "The connection was closed")
            self._incoming.write(data)

    async def _flush(self, timeout: float) -> None:
        if self._outgoing.pending:
            await self._inner.send(self._outgoing.read(), timeout)
