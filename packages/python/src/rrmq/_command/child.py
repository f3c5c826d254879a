"""One process of the worker command. It runs the application's workers and reports to the supervisor."""

import asyncio
import inspect
import io
import json
import math
import os
import signal
import socket
import sys
import threading
from collections.abc import Iterable
from contextlib import suppress
from itertools import count
from pkgutil import resolve_name

from .._common.log import log
from .._consuming.async_worker import AsyncWorker
from .._consuming.consumer import Consumer, Observer
from .._consuming.shutdown import stop_all, wait_for_any
from .._consuming.sync_worker import Worker
from .._errors import RrmqError
from .._messages.delivery import Delivery, suspect_ids
from .._platform.loop import await_awake, block_on, submit
from .._platform.process import exit_now
from .._platform.signals import stop_on_signals
from .hard_timeout import describe_client
from .protocol import (
    BEAT_SECONDS,
    EXIT_SECONDS,
    SETUP_FAILED,
    WORKER_REFUSED,
    Settings,
    enable_logging,
    to_line,
)

# A frozen process that nothing has killed this long after the hard timeout ends itself.
ORPHAN_SECONDS = 10
# After `--max-jobs`, the running jobs may start further steps for this long.
RETIRE_SECONDS = 10


def _exit_later(code: int) -> None:
    """Keeps a hung thread or task from delaying the exit forever."""
    timer = threading.Timer(EXIT_SECONDS, exit_now, [code])
    timer.daemon = True
    timer.start()


class Child(Observer):
    def __init__(self, channel: socket.socket, settings: Settings) -> None:
        self._channel = channel
        self._settings = settings
        self._consumers: list[Consumer] = []
        self._sending = threading.Lock()
        self._started_jobs = count(1)
        self._is_stopping = False
        self._is_retiring = False

    def stop(self, timeout: float | None = None) -> None:
        """Ignores `timeout`, because one signal can reach this process both directly and from its parent."""
        self._is_stopping = True
        for consumer in self._consumers:
            consumer.stop()

    def note_worker(self, consumer: Consumer) -> None:
        # A companion stops with its parent, which also reports its errors.
        if consumer.parent is None:
            self._consumers.append(consumer)
        client = describe_client(consumer.transport) if self._settings.hard_timeout else None
        self._send("worker", id(consumer), consumer.codec.name, client)
        if self._is_stopping:
            consumer.stop()
        elif self._is_retiring:
            consumer.set_paused(True)

    def note_held(self, consumer: Consumer, deliveries: Iterable[Delivery]) -> None:
        if self._settings.hard_timeout and (tokens := [each.token for each in deliveries]):
            self._send("hold", id(consumer), tokens)

    def note_dropped(self, delivery: Delivery) -> None:
        if self._settings.hard_timeout:
            self._send("drop", delivery.token)

    def note_started(self, consumer: Consumer, delivery: Delivery, *, is_new: bool) -> None:
        if self._settings.hard_timeout:
            self._send("start", id(delivery), id(consumer), delivery.id, delivery.token, consumer.lease)
        if is_new and next(self._started_jobs) == self._settings.max_jobs:
            log.info("The process has started %d jobs, and stops after them.", self._settings.max_jobs)
            # A stopping worker starts no step, so this job would be released without any progress.
            self._is_retiring = True
            for each in self._consumers:
                each.set_paused(True)
            submit(self._stop_when_paused())

    def note_spared(self, delivery: Delivery) -> None:
        if self._settings.hard_timeout:
            self._send("spare", delivery.token)

    def note_ended(self, delivery: Delivery) -> None:
        if self._settings.hard_timeout:
            self._send("end", id(delivery))

    def listen(self) -> None:
        with suppress(OSError):
            for line in self._channel.makefile("rb"):
                kind, value = json.loads(line)
                if kind == "suspects":
                    suspect_ids.update(value)
                else:
                    self._stop_within(value)
        log.warning("The supervisor has gone, so this process stops.")
        self._stop_within(self._settings.hard_timeout)

    def run(self) -> int:
        settings = self._settings
        try:
            if settings.setup:
                resolve_name(settings.setup)()
            # A regular function runs outside of the event loop, where Django allows database queries.
            started = resolve_name(settings.target)(*settings.arguments)
        except BaseException:
            self._log_failed_setup()
            if self._consumers:
                block_on(stop_all(self._consumers))
            return SETUP_FAILED
        return asyncio.run(self._serve(started))

    def _send(self, *message: object) -> None:
        # The message is out before the handler runs, because the handler may never release the GIL.
        with self._sending, suppress(OSError):
            self._channel.sendall(to_line(*message))

    def _stop_within(self, timeout: float | None) -> None:
        self.stop()
        for consumer in self._consumers:
            consumer.stop(timeout)
        if not self._consumers:
            _exit_later(0)

    async def _stop_when_paused(self) -> None:
        pauses = [asyncio.create_task(each.wait_until_paused()) for each in self._consumers]
        await asyncio.wait(pauses, timeout=RETIRE_SECONDS)
        self.stop()

    def _log_failed_setup(self) -> None:
        enable_logging(self._settings.log_level)
        log.exception("Cannot start the workers with %s.", self._settings.target)

    async def _serve(self, started: object) -> int:
        try:
            self._check(await started if inspect.isawaitable(started) else started)
        except (Exception, SystemExit):
            self._log_failed_setup()
            await await_awake(stop_all(self._consumers))
            return SETUP_FAILED
        enable_logging(self._settings.log_level)
        topics = (f"{each.codec.name!r} with concurrency {each.concurrency}" for each in self._consumers)
        log.info("Consuming %s.", ", ".join(topics))
        beating = asyncio.create_task(self._beat())
        await await_awake(wait_for_any(self._consumers))
        await await_awake(stop_all(self._consumers))
        beating.cancel()
        errors = [error for each in self._consumers if (error := each.done.exception())]
        code = WORKER_REFUSED if any(isinstance(each, RrmqError) for each in errors) else int(bool(errors))
        # `asyncio.run` waits for tasks that ignore their cancellation.
        _exit_later(code)
        return code

    def _check(self, started: object) -> None:
        workers = started if isinstance(started, list | tuple) else [started]
        if not workers or not all(isinstance(each, Worker | AsyncWorker) for each in workers):
            text = "The function must return a worker from topic.start(), or a list of workers"
            raise TypeError(f"{text}, but it returned {started!r}.")

    async def _beat(self) -> None:
        while limit := self._settings.hard_timeout:
            self._send("beat")
            if signal.getsignal(signal.SIGALRM) is signal.SIG_DFL:
                # The default action of the alarm needs neither the GIL nor a living supervisor.
                signal.alarm(min(math.ceil(limit) + ORPHAN_SECONDS, 2**31 - 1))
            await asyncio.sleep(BEAT_SECONDS)


def main(descriptor: int, settings: Settings, suspects: list[str]) -> None:
    os.set_inheritable(descriptor, False)
    if isinstance(sys.stdout, io.TextIOWrapper):
        # A process that is killed would lose its buffered output.
        sys.stdout.reconfigure(line_buffering=True)
    suspect_ids.update(suspects)
    child = Consumer.observer = Child(socket.socket(fileno=descriptor), settings)
    os.register_at_fork(after_in_child=lambda: setattr(Consumer, "observer", Observer()))
    threading.Thread(target=child.listen, name="rrmq-supervisor", daemon=True).start()
    with stop_on_signals([child]):
        code = child.run()
    _exit_later(code)
    sys.exit(code)
