"""Passes the items of an event stream to the caller's thread or task, and closes the stream afterward."""

import asyncio
import math
import queue
import threading
from collections.abc import AsyncGenerator, Callable, Generator
from contextlib import suppress
from time import monotonic
from typing import TypeVar

from .._common.durations import Duration, to_ms
from .._errors import RrmqError
from .._messages.delivery import current_call, note_wait
from .._messages.waits import waits
from .._platform.loop import WAKE_SECONDS, submit
from .._platform.network import run_blocking
from .._platform.process import can_start_loop
from .._transport.transport import Transport
from .event_stream import EventStream

T = TypeVar("T")


class StreamReader:
    def __init__(
        self, transport: Transport, topic: str, id: str, timeout: Duration | None, subject: str
    ) -> None:
        """`subject` names the stream at the start of an error message."""
        note_wait(topic)
        self._deadline = math.inf if timeout is None else monotonic() + to_ms(timeout) / 1000
        self._transport = transport
        self._target = (topic, id)
        self._subject = subject

    def read(self, stream: EventStream[T]) -> Generator[T, None, None]:
        # Unlike the background loop, a plain thread and this kind of queue also work under gevent.
        items: queue.Queue[T | Exception | None] = queue.Queue()
        wait = waits.begin(current_call.get(), self._target)
        try:
            self._start_thread(stream, items.put)
            while (item := self._take(items)) is not None:
                if isinstance(item, Exception):
                    raise item
                yield item
        finally:
            waits.end(wait)
            # The thread closes its connection at the next event or keep-alive.
            stream.is_closed = True

    async def read_async(self, stream: EventStream[T]) -> AsyncGenerator[T, None]:
        loop = asyncio.get_running_loop()
        items: asyncio.Queue[T | Exception | None] = asyncio.Queue()

        def deliver(item: T | Exception | None) -> None:
            try:
                loop.call_soon_threadsafe(items.put_nowait, item)
            except RuntimeError:  # The caller's loop is closed.
                stream.is_closed = True

        download, timer = None, None
        wait = waits.begin(current_call.get(), self._target)
        try:
            if can_start_loop():
                download = submit(stream.run(self._transport, deliver))
            else:
                self._start_thread(stream, deliver)
            if self._deadline < math.inf:
                timer = loop.call_later(
                    self._deadline - monotonic(), items.put_nowait, self._create_timeout()
                )
            while (item := await items.get()) is not None:
                if isinstance(item, Exception):
                    raise item
                self._check_deadline()
                yield item
        finally:
            waits.end(wait)
            stream.is_closed = True
            if download:
                download.cancel()
            if timer:
                timer.cancel()

    def _start_thread(
        self, stream: EventStream[T], deliver: Callable[[T | Exception | None], object]
    ) -> None:
        def download() -> None:
            run_blocking(stream.run(self._transport.to_blocking(), deliver))

        threading.Thread(target=download, name="rrmq-stream", daemon=True).start()

    def _take(self, items: queue.Queue[T]) -> T:
        while True:
            self._check_deadline()
            with suppress(queue.Empty):
                return items.get(timeout=min(max(self._deadline - monotonic(), 0), WAKE_SECONDS))

    def _check_deadline(self) -> None:
        if monotonic() >= self._deadline:
            raise self._create_timeout()

    def _create_timeout(self) -> RrmqError:
        text = f"{self._subject} did not end in time. The job was not cancelled."
        return RrmqError(text, "timeout", retryable=True)
