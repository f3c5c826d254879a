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
import time
from collections.abc import Iterable, Mapping
from contextlib import suppress
from functools import partial
from itertools import count
from pkgutil import resolve_name

from .._common.log import log
from .._consuming.async_worker import AsyncWorker
from .._consuming.consumer import Consumer
from .._consuming.isolation import suspect_ids
from .._consuming.observer import Observer, TimeLimit
from .._consuming.shared_slots import SharedSlots
from .._consuming.shutdown import stop_all, wait_for_any
from .._consuming.sync_worker import Worker
from .._errors import RrmqError
from .._handlers.settlements import Settlement
from .._messages.delivery import Delivery
from .._messages.handler_call import HandlerCall
from .._messages.waits import Wait, waits
from .._platform.loop import await_awake, block_on, submit
from .._platform.pool_main import repeat_in_pools
from .._platform.process import exit_now
from .._platform.service_stop import service_stop
from .._platform.signals import stop_on_signals
from .._tasks.loops import claim_loop, ping_task_loops, wait_for_cleanup
from .leases import describe_client
from .protocol import (
    BEAT_SECONDS,
    EXIT_SECONDS,
    RELOADED,
    SETUP_FAILED,
    WORKER_REFUSED,
    Settings,
    enable_logging,
    to_line,
)
from .reloader import Reloader
from .retirement import finish_jobs, share_slots
from .roster import BATCHED, CANCELED, FAILED, FINAL, LEASED, ORDERED, OVERDUE, RUNNING, Roster

# A frozen process that nothing has killed this long after the hard timeout ends itself.
ORPHAN_SECONDS = 10
# After a change to the source, running jobs get this long before they are released to the new code.
RELOAD_SECONDS = 3
# Canceled tasks get this long to clean up, which leaves time to exit before the supervisor kills the process.
CLEANUP_SECONDS = EXIT_SECONDS / 2


class Child(Observer[Consumer]):
    owns_process = True

    def __init__(
        self,
        settings: Settings,
        channel: socket.socket | None = None,
        roster: Roster | None = None,
        busy: Mapping[str, int] | None = None,
    ) -> None:
        """On Windows, a child has no supervisor, and gets only its settings."""
        self._channel = channel
        self._roster = roster
        self._reloader = Reloader() if settings.reload else None
        self._is_reloading = False
        self._settings = settings
        self.hard_timeout = settings.hard_timeout or self.hard_timeout
        self.kill_after = None if channel is None else settings.kill_after or 0
        self._consumers: list[Consumer] = []
        self._consumers_with_companions: list[Consumer] = []
        # The slots in which earlier processes still run jobs, by topic.
        self._busy = busy or {}
        if settings.max_concurrency:
            self.slots = SharedSlots(settings.max_concurrency, order=settings.queue_order or ())
        # The timed-out handlers that have not ended. A new job would delay their kill.
        self._timed_out: set[HandlerCall[Delivery]] = set()
        # The jobs whose unconfirmed outcomes the supervisor could not send.
        self._unsaved: set[Delivery] = set()
        self._sharing = threading.Lock()
        # The garbage collector can close an output loop, which reports the end of its wait, during a send.
        self._sending = threading.RLock()
        self._started_jobs = count(1)
        self._is_stopping = False
        self._is_retiring = False
        self._is_replaced = False
        # These lines wait for the end of the setup, in which the application can configure logging.
        self._setup_lines: list[str] | None = []
        self._reserve_slots()

    def log_setup(self, text: str) -> None:
        if self._setup_lines is None:
            super().log_setup(text)
        else:
            self._setup_lines.append(text)

    def stop(self, timeout: float | None = None) -> None:
        """Ignores `timeout` under a supervisor, because one signal can also arrive from that process."""
        self._is_stopping = True
        if self._channel is None:
            self._stop_within(timeout)
        for consumer in self._consumers:
            consumer.stop()

    def note_worker(self, consumer: Consumer) -> None:
        # A companion stops with its parent, which also reports its errors.
        if consumer.parent is None:
            with self._sharing:
                consumer.reserved_slots = share_slots([*self._consumers, consumer], self._busy)[-1]
                self._consumers.append(consumer)
        self._consumers_with_companions.append(consumer)
        self._send("worker", id(consumer), consumer.codec.name, describe_client(consumer.transport))
        if self._is_stopping:
            consumer.stop()
        elif self._is_retiring:
            consumer.set_paused(True)

    def note_held(self, consumer: Consumer, deliveries: Iterable[Delivery]) -> None:
        if self._roster:
            self._roster.hold(id(consumer), deliveries, consumer.lease)

    def note_dropped(self, delivery: Delivery) -> None:
        if self._roster:
            self._roster.clear(delivery, LEASED)
            self._unsaved.discard(delivery)

    def note_decided(self, consumer: Consumer, settlement: Settlement) -> None:
        if self._roster:
            # Output must be stored before its ack, and the supervisor cannot get a client certificate.
            can_send = not (settlement.delivery.has_emitted or consumer.transport.options.get("ssl_context"))
            if not (can_send and self._roster.finish(settlement)):
                self._unsaved.add(settlement.delivery)

    def has_unsaved_outcome(self) -> bool:
        return bool(self._unsaved)

    def note_batch(self, deliveries: Iterable[Delivery], *, is_ordered: bool) -> None:
        if self._roster:
            self._roster.mark_batch(deliveries, BATCHED | ORDERED if is_ordered else BATCHED)

    def note_started(
        self, consumer: Consumer, delivery: Delivery, limit: TimeLimit | None, *, is_new: bool
    ) -> None:
        if self._roster:
            self._roster.start(id(consumer), delivery, limit)
        if is_new and next(self._started_jobs) == self._settings.max_jobs:
            log.info("The process has started %d jobs, and stops after them.", self._settings.max_jobs)
            self._start_retiring()

    def note_spared(self, delivery: Delivery) -> None:
        if self._roster:
            self._roster.mark_spared(delivery)

    def note_ended(self, delivery: Delivery) -> None:
        if self._roster:
            self._roster.clear(delivery, RUNNING)

    def note_limit(self, delivery: Delivery, limit: TimeLimit) -> None:
        if self._roster:
            self._roster.set_limit(delivery, limit)

    def note_excused(self, delivery: Delivery, seconds: float) -> None:
        if self._roster:
            self._roster.move_start(delivery, seconds)

    def note_overdue(
        self, consumer: Consumer, delivery: Delivery, limit: TimeLimit | None, *, is_canceled: bool
    ) -> None:
        if self._roster:
            flags = (CANCELED if is_canceled else 0) | (FAILED if limit else 0)
            flags |= FINAL if limit and limit.is_final_for(delivery) else 0
            self._roster.mark_overdue(id(consumer), delivery, flags, limit)
        if not self.kill_after:
            self._timed_out.add(delivery.run)
            self._reserve_slots()

    def note_returned(self, delivery: Delivery) -> None:
        if self._roster:
            self._roster.clear(delivery, OVERDUE)
        if delivery.run in self._timed_out:
            self._timed_out.discard(delivery.run)
            self._reserve_slots()

    def get_kept_at(self) -> float:
        return self._roster.kept_at if self._roster else super().get_kept_at()

    def run(self) -> int:
        """Runs the workers, and returns the exit code."""
        if isinstance(sys.stdout, io.TextIOWrapper):
            # A process that is killed would lose its buffered output.
            sys.stdout.reconfigure(line_buffering=True)
        Consumer.observer = self
        if self._channel:
            waits.on_change = self._send_wait
            service_stop.watch()
            threading.Thread(
                target=self._listen, args=[self._channel], name="rrmq-supervisor", daemon=True
            ).start()
        if self._reloader:
            threading.Thread(
                target=self._reload, args=[self._reloader], name="rrmq-reloader", daemon=True
            ).start()
        with stop_on_signals([service_stop, self]):
            code = self._start()
            if self._reloader and code == SETUP_FAILED:
                log.error("The workers start again when a source file changes.")
                while not self._is_stopping:
                    time.sleep(BEAT_SECONDS)
                code = 0
        self._exit_later(code)
        return RELOADED if self._is_reloading else code

    def _exit_later(self, code: int) -> None:
        """Keeps a hung thread or task from delaying the exit forever."""
        timer = threading.Timer(EXIT_SECONDS, exit_now, [RELOADED if self._is_reloading else code])
        timer.daemon = True
        timer.start()

    def _reload(self, reloader: Reloader) -> None:
        path = reloader.wait_for_change()
        if not self._is_stopping:
            log.info("%s has changed, so the workers restart.", path)
            self._is_reloading = True
            self._stop_within(RELOAD_SECONDS)

    def _listen(self, channel: socket.socket) -> None:
        with suppress(OSError):
            for line in channel.makefile("rb"):
                kind, value = json.loads(line)
                if kind == "suspects":
                    suspect_ids.update(value)
                elif kind == "busy":
                    self._busy = value
                    self._reserve_slots()
                elif kind == "blocked":
                    waits.set_blocked(set(value))
                elif kind == "replaced":
                    self._is_replaced = True
                    self._start_retiring()
                else:
                    self._stop_within(value)
        log.warning("The supervisor has gone, so this process stops.")
        self._stop_within(self._settings.hard_timeout)

    def _start(self) -> int:
        settings = self._settings
        try:
            if settings.setup:
                repeat_in_pools(settings.setup)
                resolve_name(settings.setup)()
            # A regular function runs outside of the event loop, where Django allows database queries.
            started = resolve_name(settings.target)(*settings.arguments)
        except BaseException as error:
            self._log_failed_setup(error)
            if self._consumers:
                block_on(stop_all(self._consumers))
            return SETUP_FAILED
        return asyncio.run(self._serve(started))

    def _send(self, *message: object) -> None:
        if self._channel:
            with self._sending, suppress(OSError):
                self._channel.sendall(to_line(*message))

    def _send_wait(self, wait: Wait) -> None:
        if call := wait.call:
            ends_at = None if wait.ends_at == math.inf else wait.ends_at
            self._send("wait", wait.key, call.deliveries[0].id, wait.target, ends_at)

    def _stop_within(self, timeout: float | None) -> None:
        self._is_stopping = True
        for consumer in self._consumers:
            consumer.stop(timeout)
        if not self._consumers:
            self._exit_later(0)
        elif self._setup_lines is not None:
            # The setup may never return, for example during an outage.
            submit(stop_all(self._consumers)).add_done_callback(lambda _: self._exit_later(0))

    def _reserve_slots(self) -> None:
        with self._sharing:
            if self.slots:
                self.slots._lent = sum(self._busy.values())
            shares = share_slots(self._consumers, self._busy)
            for consumer, share in zip(self._consumers, shares, strict=True):
                consumer.reserve_slots(consumer.concurrency if self._timed_out else share)

    def _start_retiring(self) -> None:
        if not self._is_retiring:
            self._is_retiring = True
            for each in self._consumers:
                each.set_paused(True)
            submit(self._retire())

    async def _retire(self) -> None:
        hand_over = partial(self._send, "retire")
        await finish_jobs(self._consumers_with_companions, hand_over, lambda: self._is_replaced)
        self.stop()

    def _enable_logging(self) -> None:
        enable_logging(self._settings.log_level)
        lines = self._setup_lines or []
        self._setup_lines = None
        for line in lines:
            self.log_setup(line)

    def _log_failed_setup(self, error: BaseException) -> None:
        self._enable_logging()
        target = self._settings.target
        log.exception("Cannot start the workers%s.", "" if target.startswith("rrmq.") else f" with {target}")
        if self._reloader:
            self._reloader.watch_failure(error)

    async def _serve(self, started: object) -> int:
        claim_loop(asyncio.get_running_loop())
        try:
            self._check(await started if inspect.isawaitable(started) else started)
        except (Exception, SystemExit) as failure:
            self._log_failed_setup(failure)
            await await_awake(stop_all(self._consumers))
            return SETUP_FAILED
        self._enable_logging()
        topics = (f"{each.codec.name!r} with concurrency {each.concurrency}" for each in self._consumers)
        total = f", and at most {self.slots.limit} jobs at once" if self.slots else ""
        log.info("Consuming %s%s.", ", ".join(topics), total)
        beating = asyncio.create_task(self._beat())
        await await_awake(wait_for_any(self._consumers))
        await await_awake(stop_all(self._consumers))
        errors = [error for each in self._consumers if (error := each.done.exception())]
        code = WORKER_REFUSED if any(isinstance(each, RrmqError) for each in errors) else int(bool(errors))
        # `asyncio.run` waits for tasks that ignore their cancellation.
        self._exit_later(code)
        await wait_for_cleanup(CLEANUP_SECONDS, self._timed_out)
        self._send("stopped")
        # Unlike an exit, the supervisor's kill also ends the subprocesses that have their own session.
        while self._timed_out:
            await asyncio.sleep(BEAT_SECONDS)
        beating.cancel()
        return code

    def _check(self, started: object) -> None:
        workers = started if isinstance(started, list | tuple) else [started]
        if not workers or not all(isinstance(each, Worker | AsyncWorker) for each in workers):
            text = "The function must return a worker from topic.start(), or a list of workers"
            raise TypeError(f"{text}, but it returned {started!r}.")
        queues = [each.codec.name for each in self._consumers]
        if unknown := [each for each in self._settings.queue_order or () if each not in queues]:
            raise LookupError(
                f"--queue-order names the queue {unknown[0]!r}, which the command does not run."
            )

    async def _beat(self) -> None:
        limit = self._settings.hard_timeout
        while self._roster:
            self._roster.beat()
            service_stop.sample()
            if limit and signal.getsignal(signal.SIGALRM) is signal.SIG_DFL:
                # The default action of the alarm needs neither the GIL nor a living supervisor.
                signal.alarm(min(math.ceil(limit) + ORPHAN_SECONDS, 2**31 - 1))
            await asyncio.sleep(BEAT_SECONDS)
            # A task that blocks another loop freezes its neighbors too, so they must not get the blame.
            await ping_task_loops()


def _keep_from_forks(descriptor: int) -> None:
    descriptors = [descriptor]

    def close() -> None:
        # In the fork of a fork, the number may belong to another file.
        if descriptors:
            os.close(descriptors.pop())

    os.register_at_fork(after_in_child=close)


def _leave_command() -> None:
    """Keeps a forked child from reporting to the supervisor."""
    Consumer.observer = Observer()
    waits.on_change = None


def main(
    descriptors: list[int] | None, settings: Settings, suspects: list[str], busy: dict[str, int]
) -> None:
    """`descriptors` has the channel to the supervisor, the reaper's lifeline and the roster."""
    if descriptors is None:
        sys.exit(Child(settings).run())
    channel, lifeline, roster = descriptors
    for descriptor in descriptors:
        os.set_inheritable(descriptor, False)
    _keep_from_forks(lifeline)
    suspect_ids.update(suspects)
    os.register_at_fork(after_in_child=_leave_command)
    sys.exit(Child(settings, socket.socket(fileno=channel), Roster(roster), busy).run())
