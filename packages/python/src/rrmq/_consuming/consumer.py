"""Receives jobs and keeps their leases alive, for both kinds of worker."""

import asyncio
import math
import os
import threading
from collections import deque
from collections.abc import Awaitable, Callable, Coroutine, Iterable
from concurrent.futures import Future
from time import monotonic
from typing import Any

from .._common.call_shapes import check_options
from .._common.contract import (
    DROPPED_RESULTS_VERSION,
    LARGE_RESULTS_VERSION,
    LEASE_MS_MIN,
    MESSAGES_PER_CALL_MAX,
)
from .._common.durations import Duration, to_ms
from .._common.log import log
from .._errors import RrmqError
from .._handlers.settlements import LOST_CODES, Settlement, fail_attempt
from .._messages.codec import TopicCodec, encode, with_field
from .._messages.delivery import BYTES_CODING, Delivery, parse_received
from .._output.writer import OutputWriter
from .._platform.loop import io_loop, submit
from .._transport.transport import SILENCE_SECONDS, Transport, is_outage, topic_path
from .._transport.version import ClusterVersion
from .isolation import get_isolation
from .options import WorkerOptions
from .settler import UNSENT_MAX, Settler, expand_results

# A stopping worker lets its last poll finish, because an aborted poll could leave messages leased.
POLL_SECONDS = 1.0
TICK_SECONDS = 0.1
# While jobs are buffered, waking the background loop after each one would cost more than a quick handler.
LINGER_SECONDS = 0.003
# The worker prefetches this much work, and returns messages that no handler has started in time.
PREFETCH_SECONDS = 0.2
BUFFERED_SECONDS_MAX = 0.5
PREFETCH_GROWTH = 8
# The pause between lease checks, and the age at which a job is first checked.
CHECK_SECONDS = 0.3
# Earlier releases have no lease checks, and do not report the topic's lease in receive responses.
REFUSED_PAUSE_SECONDS = 60
SETTINGS_REFRESH_SECONDS = 30
# With those releases, only an extension detects a cancellation, so even a long lease is extended this often.
EXTEND_SECONDS_MAX = 5
# A message that has been lost this often may be crashing its workers.
UNEXPLAINED_MAX = 2
# A step function starts without asking the cluster while less than this fraction of the lease has passed.
LEASE_TRUSTED = 0.75
# The worker gives a handler that it has interrupted or unwound this long to run its `finally` blocks.
UNWIND_SECONDS = 1.0
# Each timed-out handler that never returns keeps a thread and its connections, so their number is limited.
HUNG_MAX = 64
# The worker stops receiving while this many calls of `on_completed` or `on_failed` wait for their turn.
COMPLETIONS_MAX = 1000
# It also stops while this many large results are unsent, to bound their memory.
LARGE_RESULTS_MAX = 32
PAUSE_REVIEW_SECONDS = 0.01


def _to_limit(duration: Duration | None) -> float:
    return math.inf if duration is None else to_ms(duration) / 1000


def _check_count(name: str, count: object) -> int:
    if not isinstance(count, int) or count < 1:
        raise ValueError(f"{name} must be a positive integer, but it is {count!r}.")
    return count


class Observer:
    """Learns which jobs a process holds and runs. The worker command overrides these methods."""

    def note_worker(self, consumer: "Consumer") -> None: ...

    def note_held(self, consumer: "Consumer", deliveries: Iterable[Delivery]) -> None: ...

    def note_dropped(self, delivery: Delivery) -> None: ...

    def note_started(self, consumer: "Consumer", delivery: Delivery, *, is_new: bool) -> None: ...

    def note_spared(self, delivery: Delivery) -> None: ...

    def note_ended(self, delivery: Delivery) -> None: ...


class Consumer:
    """The coroutines run on the background loop. Any thread may call the other public methods."""

    observer = Observer()

    def __init__(
        self,
        transport: Transport,
        codec: TopicCodec,
        options: WorkerOptions,
        waiting_default: int,
        on_available: Callable[[], object],
        *,
        start_hook: Callable[[Any, object], None] | None = None,
        run_companions: Callable[["Consumer"], Coroutine[Any, Any, None]] | None = None,
        parent: "Consumer | None" = None,
    ) -> None:
        """`on_available` is called when jobs have arrived, or when a slot has become available.

        `start_hook` starts a call of `on_completed` or `on_failed`, which must end with `end_hook`. With
        `run_companions`, no job is received until that coroutine has called `set_companions`. A companion
        has a `parent`.
        """
        check_options(options, WorkerOptions.__annotations__)
        self.options = options
        self.parent = parent
        self.concurrency = _check_count("concurrency", options.get("concurrency", 1))
        self.reserved_slots = 0
        self.waiting_max = _check_count("max_waiting", options.get("max_waiting", waiting_default))
        self.lease = _to_limit(options.get("lease"))
        if self.lease < LEASE_MS_MIN / 1000:
            raise ValueError("lease must be at least 1 second.")
        self._follows_topic = self.lease == math.inf
        self._is_lease_reported = False
        self._lease_known_at = -math.inf
        self._job_timeout = _to_limit(options.get("job_timeout"))
        self._shutdown_timeout = _to_limit(options.get("shutdown_timeout"))
        self.transport = transport
        self.codec = codec
        self.is_stopping = False
        self.is_paused: bool = parent is not None and parent.is_paused
        self._is_receiving = False
        # The number of jobs whose suspension the cluster may still refuse.
        self.suspending_count = 0
        self._run_companions = run_companions
        self._is_prepared = run_companions is None
        self._companions: tuple[Consumer, ...] = ()
        self.start_hook = start_hook
        self.running_hooks = 0
        self._completions: deque[tuple[Any, object]] = deque()
        self._stop_by = math.inf
        self._on_available = on_available
        self._pid = os.getpid()
        self._loop = io_loop()
        self._isolation = get_isolation(self._loop)
        self._lock = threading.RLock()
        self._available = threading.Condition(self._lock)
        self._buffer: deque[Delivery] = deque()
        self._running: set[Delivery] = set()
        # The jobs whose handlers wait for a durable call without a slot, and those that need a slot again.
        self._waiting: set[Delivery] = set()
        self._returning: dict[Delivery, None] = {}
        # The timed-out jobs whose handlers have lost their slots and are still running.
        self._hung: set[Delivery] = set()
        self._is_clogged = False
        # The started jobs whose outcome the cluster has not confirmed yet.
        self._held: set[Delivery] = set()
        self._progress: set[Delivery] = set()
        self._mean_seconds = 0.0
        # The number of jobs in the mean. It starts again from 0 when the worker has prefetched too much.
        self._samples = 0
        self.is_limited = False
        self._is_wake_pending = False
        self._changed = asyncio.Event()
        self._extending_ahead = asyncio.Lock()
        self._settler = Settler(transport, codec.name, self._forget, self._queue_hook)
        self.version = ClusterVersion(transport)
        self.output = OutputWriter(transport, codec.name, lambda: self.is_stopping)
        # The jobs whose settlements wait for their output or for the cluster version.
        self._preparing: dict[Delivery, Future[None]] = {}
        # Wakes the suspended jobs that need it when the worker stops. It takes a deadline.
        self.wake_suspended: Callable[[float], Awaitable[None]] | None = None
        self._large_results: set[Delivery] = set()
        # The background loop reads this flag, because it can run before `done` is assigned.
        self._has_stopped = False
        self.observer.note_worker(self)
        self.done = submit(self._run())
        self.done.add_done_callback(self._note_stopped)

    @property
    def running_count(self) -> int:
        return len(self._running)

    @property
    def waiting_count(self) -> int:
        return len(self._waiting)

    @property
    def hung_count(self) -> int:
        return len(self._hung)

    @property
    def is_inherited(self) -> bool:
        """Whether this is a copy in a forked child, where the consumer does not run."""
        return os.getpid() != self._pid

    def stop(self, timeout: Duration | None = None) -> None:
        """Starts a shutdown. It takes no lock, so a signal handler may call it."""
        limit = self._shutdown_timeout if timeout is None else _to_limit(timeout)
        self._stop_by = min(self._stop_by, monotonic() + limit)
        self.is_stopping = True
        self._wake()
        for companion in self._companions:
            companion.stop(None if limit == math.inf else limit)

    def set_paused(self, is_paused: bool) -> None:
        self.is_paused = is_paused
        self._loop.call_soon_threadsafe(self._apply_controls)

    def set_concurrency(self, concurrency: int) -> None:
        self.concurrency = _check_count("concurrency", concurrency)
        self._loop.call_soon_threadsafe(self._apply_controls)

    def reserve_slots(self, count: int) -> None:
        """Leaves slots unused, because another process runs their jobs."""
        self.reserved_slots = count
        self._loop.call_soon_threadsafe(self._apply_controls)

    def set_companions(self, companions: Iterable["Consumer"]) -> None:
        """Sets the consumers that pause and stop with this one."""
        self._companions, self._is_prepared = tuple(companions), True
        if self.is_stopping:
            self.stop()
        self._apply_controls()

    async def wait_until_paused(self) -> None:
        """Returns when the running jobs have ended and their outcomes are sent, or when the pause ends."""
        while self.is_paused and not self._has_stopped and self._has_work():
            await asyncio.sleep(PAUSE_REVIEW_SECONDS)
        # This bounds the wait when the cluster is unreachable.
        deadline = monotonic() + self.transport.timeout
        while self.is_paused and not self._has_stopped and self._is_settling() and monotonic() < deadline:
            await asyncio.sleep(PAUSE_REVIEW_SECONDS)
        for companion in self._companions:
            await companion.wait_until_paused()

    def end_hook(self) -> None:
        self._loop.call_soon_threadsafe(self._end_hook)

    def take(self, *, block: bool) -> Delivery | None:
        """Occupies a slot with the next job. The caller must pass the job to `free` afterward."""
        with self._lock:
            while block and not (self._buffer and self._count_free() > 0) and not self.is_stopping:
                self._available.wait()
            if self.is_stopping or not self._buffer or self._count_free() <= 0:
                return None
            delivery = self._buffer.popleft()
            delivery.started_at = monotonic()
            delivery.awaits_turn = self._isolation.applies(delivery)
            self._running.add(delivery)
            self._held.add(delivery)
            return delivery

    def list_started(self) -> list[Delivery]:
        """Returns the jobs whose work a crash would lose."""
        with self._lock:
            return [each for each in self._held if not each.awaits_turn]

    def free(self, delivery: Delivery) -> None:
        delivery.on_interrupt = None
        with self._lock:
            if not delivery.is_decided:
                self.decide(Settlement(delivery, "release"))
            self._waiting.discard(delivery)
            self._hung.discard(delivery)
            self.observer.note_ended(delivery)
            self._leave_slot(delivery)
        self._wake()

    def yield_slot(self, delivery: Delivery) -> None:
        """Frees the slot of a handler that is only waiting."""
        with self._lock:
            if delivery in self._running:
                self._waiting.add(delivery)
                self.observer.note_ended(delivery)
            self._leave_slot(delivery)
        self._changed.set()
        self._on_available()

    def request_slot(self, delivery: Delivery) -> bool:
        """Returns whether a waiting job has a slot again. Otherwise, it gets one ahead of any new job."""
        with self._lock:
            if delivery in self._waiting:
                self._returning[delivery] = None
                self._grant_slots()
            return delivery in self._running

    def note_nested_wait(self, delivery: Delivery, *, is_waiting: bool) -> None:
        """Stops or restarts the hard timeout of a job that keeps its slot while a step function waits."""
        if is_waiting != delivery.is_in_nested_wait:
            delivery.is_in_nested_wait = is_waiting
            self._update_hard_timeout(delivery)

    def begin_stall(self, delivery: Delivery) -> None:
        """Stops the timeouts of a job whose request waits for the cluster, because that is not its fault."""
        delivery.stalled_at = monotonic()
        self._update_hard_timeout(delivery)

    def end_stall(self, delivery: Delivery) -> None:
        if delivery.stalled_at < math.inf:
            delivery.started_at += monotonic() - max(delivery.stalled_at, delivery.started_at)
            delivery.stalled_at = math.inf
            self._update_hard_timeout(delivery)

    def drop_lease(self, delivery: Delivery) -> None:
        """Stops extending a lease that a suspension is about to end."""
        with self._lock:
            self._held.discard(delivery)
            self._progress.discard(delivery)
        self.observer.note_dropped(delivery)

    def hold_lease(self, delivery: Delivery) -> None:
        self.observer.note_held(self, [delivery])
        if delivery.is_spared:
            # The new lease is marked as started.
            delivery.is_extension_due = True
            self.observer.note_spared(delivery)
        with self._lock:
            self._held.add(delivery)
            if delivery.progress:
                self._progress.add(delivery)

    def is_leased(self, delivery: Delivery) -> bool:
        """Returns whether a lease is known to be valid."""
        age = monotonic() - delivery.confirmed_at
        return age < self.lease * LEASE_TRUSTED and not delivery.is_extension_due

    async def confirm_lease(self, delivery: Delivery) -> bool:
        """Extends a lease now, and returns whether the cluster responded. A lost lease interrupts the job."""
        return await self._extend([delivery], SILENCE_SECONDS)

    async def spare(self, delivery: Delivery) -> None:
        """Marks the lease of a spared job as prefetched."""
        self.observer.note_spared(delivery)
        await self.confirm_lease(delivery)

    def decide(self, settlement: Settlement) -> None:
        """Queues a job's outcome, unless the job already has one."""
        delivery = settlement.delivery
        with self._lock:
            if delivery.is_decided:
                return
            delivery.is_decided = True
            self._flush_progress(delivery)
            if settlement.downgrade:
                self._large_results.add(delivery)
            if delivery.has_emitted or settlement.downgrade or settlement.dropped_result:
                self._preparing[delivery] = submit(self._prepare(settlement))
            else:
                self._settler.unsent.append(settlement)

    def abandon(self, delivery: Delivery) -> None:
        """Interrupts a job whose lease has ended."""
        with self._lock:
            delivery.is_decided = True
            self.drop_lease(delivery)
        delivery.interrupt()

    def report_progress(self, delivery: Delivery, value: bytes) -> None:
        with self._lock:
            if not delivery.is_decided:
                delivery.progress = value
                if delivery in self._held:
                    self._progress.add(delivery)

    def needs_announcement(self, delivery: Delivery) -> bool:
        """Returns whether a crash must be counted, or the lease may have ended in the buffer."""
        return (
            delivery.awaits_turn
            or delivery.is_revocable
            or delivery.max_crashes is not None
            or delivery.is_last_attempt
            or delivery.fields.get("deliveries", 1) - delivery.attempt >= UNEXPLAINED_MAX
            or delivery.started_at - delivery.confirmed_at > self.lease / 2
        )

    async def announce(self, delivery: Delivery) -> None:
        """Tells the cluster that a prefetched job is starting. The job is interrupted if that fails."""
        if delivery.awaits_turn:
            await self._isolation.wait_for_turn(self, delivery)
            # An extension that is in flight would mark the job as prefetched again.
            async with self._extending_ahead:
                if delivery.is_interrupted:
                    return
        delivery.is_announcing = True
        if not await self._extend([delivery], self.transport.timeout):
            delivery.interrupt()
        # A slow cluster must not use up the job timeout before the handler has started.
        delivery.started_at, delivery.is_announcing, delivery.is_announced = monotonic(), False, True

    async def update(self, delivery: Delivery, fields: bytes) -> None:
        """Changes the stored message of a leased job."""
        body = with_field(fields, b"token", encode(delivery.token))
        try:
            await self.transport.request(topic_path(self.codec.name, "update"), body)
        except RrmqError as error:
            if error.code != "unknown-path":
                raise
            text = "job.update() needs a newer release of the server. Upgrade all nodes first."
            raise RrmqError(text, "member-outdated") from None

    async def send_progress(self, delivery: Delivery) -> None:
        """Stores the latest progress now, because a suspension is about to end the lease."""
        with self._lock:
            self._progress.discard(delivery)
        body = with_field(encode({"tokens": [delivery.token]}), b"progress", delivery.progress)
        await self.transport.request(
            topic_path(self.codec.name, "progress"), body, headers=self.transport.worker_header
        )

    async def _prepare(self, settlement: Settlement) -> None:
        """Queues a settlement once the job's output is stored, and its result is known to fit."""
        delivery = settlement.delivery
        try:
            if output := delivery.output:
                output.is_optional = settlement.kind in ("nack", "release")
                output.hold()
                await output.flush()
            if settlement.downgrade and await self.version.fetch() < LARGE_RESULTS_VERSION:
                settlement = settlement.downgrade()
            if settlement.dropped_result and await self.version.has_reached(DROPPED_RESULTS_VERSION):
                settlement.item = with_field(settlement.item, b"droppedResult", settlement.dropped_result)
        except Exception as error:
            if settlement.kind == "ack":
                settlement = self._withhold_ack(delivery, error)
        with self._lock:
            self._settler.unsent.append(settlement)
            del self._preparing[delivery]
        self._notify()

    def _withhold_ack(self, delivery: Delivery, error: Exception) -> Settlement:
        if not (isinstance(error, RrmqError) and (error.retryable or error.code in LOST_CODES)):
            failure = RuntimeError(str(error))
            failure.__cause__ = error
            return fail_attempt(delivery, self.codec.name, failure)
        if error.code != "cancelled":
            log.warning("Job %s in %r was not acked. %s", delivery.id, self.codec.name, error)
        return Settlement(delivery, "release")

    def _is_settling(self) -> bool:
        return self._settler.is_busy or bool(self._preparing)

    def _count_free(self) -> int:
        """Returns how many new jobs may start."""
        if self.is_paused or len(self._waiting) >= self.waiting_max:
            return 0
        return max(self.concurrency - self.reserved_slots - len(self._running), 0)

    def _apply_controls(self) -> None:
        if self._has_stopped:
            return
        for companion in self._companions:
            companion.is_paused = self.is_paused
            companion._apply_controls()
        with self._lock:
            self._grant_slots()
            self._available.notify(len(self._buffer))
        self._sweep()
        self._start_hooks()
        self._on_available()

    def _has_work(self) -> bool:
        with self._lock:
            is_working = bool(self._running) or not all(each.is_decided for each in self._held)
            return is_working or self._is_receiving or bool(self._buffer) or self.suspending_count > 0

    def _note_stopped(self, _: object) -> None:
        self._has_stopped = True

    def _queue_hook(self, job: object, outcome: object) -> None:
        self._completions.append((job, outcome))
        self._start_hooks()

    def _start_hooks(self) -> None:
        while self.start_hook and self._completions and self.running_hooks < self.concurrency:
            self.running_hooks += 1
            self.start_hook(*self._completions.popleft())

    def _end_hook(self) -> None:
        self.running_hooks -= 1
        self._start_hooks()
        self._changed.set()

    def _leave_slot(self, delivery: Delivery) -> None:
        self._returning.pop(delivery, None)
        if delivery in self._running:
            self._running.remove(delivery)
            seconds = monotonic() - delivery.started_at
            self._samples = min(self._samples + 1, MESSAGES_PER_CALL_MAX)
            self._mean_seconds += (seconds - self._mean_seconds) / self._samples
        self._grant_slots()
        if self._buffer:
            self._available.notify(self._count_free())

    def _grant_slots(self) -> None:
        while self._returning and len(self._running) < self.concurrency:
            delivery = next(iter(self._returning))
            del self._returning[delivery]
            self._waiting.remove(delivery)
            self._running.add(delivery)
            # The job timeout starts again.
            delivery.started_at = monotonic()
            self._update_hard_timeout(delivery)
            delivery.note_change()

    def _update_hard_timeout(self, delivery: Delivery) -> None:
        with self._lock:
            if delivery.is_in_nested_wait or delivery.stalled_at < math.inf:
                self.observer.note_ended(delivery)
            elif delivery in self._running:
                self.observer.note_started(self, delivery, is_new=False)

    def _is_drained(self) -> bool:
        with self._lock:
            return all(each.is_decided or each.is_interrupted for each in (*self._running, *self._waiting))

    def _flush_progress(self, delivery: Delivery) -> None:
        if delivery in self._progress:
            self._progress.remove(delivery)
            item = with_field(encode({"token": delivery.token}), b"progress", delivery.progress)
            self._settler.unsent.append(Settlement(delivery, "progress", item))

    def _forget(self, delivery: Delivery) -> None:
        with self._lock:
            self._large_results.discard(delivery)
            self._held.discard(delivery)
        self.observer.note_dropped(delivery)
        self._changed.set()

    def _wake(self) -> None:
        if not self._is_wake_pending:
            self._is_wake_pending = True
            delay = LINGER_SECONDS if self._buffer else 0
            self._loop.call_soon_threadsafe(self._loop.call_later, delay, self._notify)

    def _notify(self) -> None:
        self._is_wake_pending = False
        self._changed.set()
        self._settler.wake.set()

    async def _wait_until(self, condition: Callable[[], bool]) -> None:
        while not condition():
            self._changed.clear()
            await self._changed.wait()

    async def _run(self) -> None:
        self._isolation.members.add(self)
        receiving, settling, *timers = tasks = [
            asyncio.create_task(work)
            for work in (
                self._receive_all(),
                self._settler.run(),
                self._extend_all(),
                self._check_all(),
                self._tick(),
                *([self._run_companions(self)] if self._run_companions else ()),
            )
        ]
        await asyncio.wait(tasks, return_when=asyncio.FIRST_COMPLETED)
        self.stop()
        await asyncio.wait([receiving])
        await self._wait_until(lambda: self._is_drained() or monotonic() >= self._stop_by)
        self._sweep()
        unwound_by = min(self._stop_by, monotonic() + UNWIND_SECONDS)
        await self._wait_until(lambda: not (self._running or self._waiting) or monotonic() >= unwound_by)
        # This bounds the shutdown when the cluster is unreachable.
        grace = min(self.transport.timeout, max(self._stop_by - monotonic(), 2 * SILENCE_SECONDS))
        flushed_by = monotonic() + grace
        await self._wait_until(lambda: not self._preparing or monotonic() >= flushed_by)
        self._settler.close()
        if self.wake_suspended:
            await self.wake_suspended(flushed_by - SILENCE_SECONDS)
        await asyncio.wait([settling], timeout=max(flushed_by - monotonic(), TICK_SECONDS))
        self.output.close()
        for preparing in list(self._preparing.values()):
            preparing.cancel()
        self._isolation.members.remove(self)
        await self._wait_until(lambda: not self.running_hooks or monotonic() >= self._stop_by)
        self._completions.clear()
        while running := [each.done for each in self._companions if not each.done.done()]:
            await asyncio.gather(*map(asyncio.wrap_future, running), return_exceptions=True)
        if self._held:
            log.warning("%d unsettled jobs in %r will run again.", len(self._held), self.codec.name)
        for task in (settling, *timers):
            task.cancel()
        for task in tasks:
            if task.done() and (error := task.exception()):
                log.error("The worker for %r has stopped: %s", self.codec.name, error)
                raise error

    def _count_wanted(self) -> int:
        if self.is_paused or not self._is_prepared or len(self._completions) >= COMPLETIONS_MAX:
            return 0
        has_backlog = len(self._preparing) >= UNSENT_MAX or len(self._large_results) >= LARGE_RESULTS_MAX
        if has_backlog or self.output.is_full:
            return 0
        with self._lock:
            useful = int(self.concurrency * PREFETCH_SECONDS / max(self._mean_seconds, 1e-6))
            # A prefetched message would count toward the topic's limits.
            ahead = (
                0 if self.is_limited else min(useful, self._samples * PREFETCH_GROWTH, MESSAGES_PER_CALL_MAX)
            )
            surplus = len(self._buffer) - self._count_free()
            if len(self._waiting) >= self.waiting_max:
                return 0
        return (
            0
            if self._settler.is_full or surplus > ahead // 2
            else min(ahead - surplus, MESSAGES_PER_CALL_MAX)
        )

    async def _receive_all(self) -> None:
        is_reported = False
        while True:
            await self._wait_until(lambda: self.is_stopping or self._count_wanted() > 0)
            if self.is_stopping:
                return
            self._is_receiving = True
            try:
                await self._receive()
                is_reported = False
            except RrmqError as error:
                if not is_outage(error):
                    raise
                if not is_reported and error.code != "paused":
                    log.warning("Cannot receive from %r, and will keep trying: %s", self.codec.name, error)
                    is_reported = True
                await asyncio.sleep(POLL_SECONDS / 2)
            finally:
                self._is_receiving = False

    async def _receive(self) -> None:
        path = topic_path(self.codec.name)
        if self._follows_topic and monotonic() - self._lease_known_at > SETTINGS_REFRESH_SECONDS:
            topic = await self.transport.request(path, timeout=SILENCE_SECONDS, urgent=True)
            self._follow_topic(topic.json()["settings"]["leaseMs"])
        with self._lock:
            slots = min(max(self._count_free() - len(self._buffer), 0), MESSAGES_PER_CALL_MAX)
        body = {"max": max(self._count_wanted(), 1), "waitMs": to_ms(POLL_SECONDS)}
        if not (self._follows_topic and self._is_lease_reported):
            body["leaseMs"] = to_ms(self.lease)
        headers = {
            "Prefer": f"return=minimal, bodies=raw, fetch=ahead, slots={slots}",
            "Accept-Encoding": BYTES_CODING,
            **self.transport.worker_header,
        }
        response = await self.transport.request(
            f"{path}/receive",
            encode(body),
            headers=headers,
            wait=POLL_SECONDS,
            timeout=SILENCE_SECONDS,
            urgent=True,
        )
        deliveries, reply = parse_received(response)
        self.observer.note_held(self, deliveries)
        self.is_limited = reply.get("limited", False)
        with self._lock:
            self._buffer += deliveries
            self._available.notify(len(deliveries))
        self._is_lease_reported = "leaseMs" in reply
        if self._is_lease_reported:
            self._follow_topic(reply["leaseMs"])
        if deliveries:
            self._on_available()

    def _follow_topic(self, lease_ms: int) -> None:
        """Adopts the topic's current lease duration, unless the worker has its own."""
        self._lease_known_at = monotonic()
        lease = max(lease_ms, LEASE_MS_MIN) / 1000
        if self._follows_topic and lease != self.lease:
            self.lease = lease
            with self._lock:
                for each in (*self._held, *self._buffer):
                    each.is_extension_due = True

    async def _check_all(self) -> None:
        """Asks the leader whether running jobs are still leased, so that a cancellation arrives promptly."""
        while True:
            await asyncio.sleep(CHECK_SECONDS)
            cutoff = monotonic() - CHECK_SECONDS
            with self._lock:
                due = [each for each in self._running if each.started_at <= cutoff and not each.is_decided]
            try:
                for start in range(0, len(due), MESSAGES_PER_CALL_MAX):
                    await self._check(
                        {each.token: each for each in due[start : start + MESSAGES_PER_CALL_MAX]}
                    )
            except RrmqError as error:
                if error.code == "unknown-topic":
                    for each in due:
                        self.abandon(each)
                elif not error.retryable:
                    await asyncio.sleep(REFUSED_PAUSE_SECONDS)

    async def _check(self, by_token: dict[str, Delivery]) -> None:
        path = topic_path(self.codec.name, "leases", "check")
        reply = (await self.transport.request(path, encode({"tokens": list(by_token)}), urgent=True)).json()
        self._follow_topic(reply["leaseMs"])
        # A new leader's state can be out of date, so only a failed extension stops a handler.
        for token in reply["ended"]:
            by_token[token].is_extension_due = True

    async def _tick(self) -> None:
        while True:
            await asyncio.sleep(TICK_SECONDS)
            self._sweep()

    def _sweep(self) -> None:
        """Sends progress, releases stale prefetched messages, and enforces the timeouts."""
        now = monotonic()
        with self._lock:
            for delivery in list(self._progress):
                self._flush_progress(delivery)
            idle = 0 if self.is_stopping else self._count_free()
            is_stale = self._buffer and now - self._buffer[0].confirmed_at > BUFFERED_SECONDS_MAX
            while len(self._buffer) > idle and (is_stale or self.is_stopping or self.is_paused):
                self.decide(Settlement(self._buffer.pop(), "release"))
                self._samples = 0
            if self.is_stopping:
                self._available.notify_all()
            running = [each for each in self._running if not each.is_decided]
            stopping = [*running, *self._waiting] if self.is_stopping else []
        for delivery in stopping:
            if now >= self._stop_by and delivery in self._held and not delivery.is_decided:
                self.decide(Settlement(delivery, "release"))
                delivery.interrupt()
            delivery.note_change()
        for delivery in running:
            has_started = not (delivery.awaits_turn or delivery.is_announcing)
            is_late = has_started and min(now, delivery.stalled_at) - delivery.started_at > self._job_timeout
            if is_late and not delivery.is_decided:
                reason = f"The handler did not finish within the job timeout of {self._job_timeout:g} s."
                self.decide(fail_attempt(delivery, self.codec.name, TimeoutError(reason)))
                delivery.interrupt()
        self._replace_hung(now - self._job_timeout - UNWIND_SECONDS)
        self._notify()

    def _replace_hung(self, cutoff: float) -> None:
        """Frees the slots of the handlers that have ignored their timeout."""
        with self._lock:
            overdue = [each for each in self._running if each.is_interrupted and each.started_at < cutoff]
            replaced = overdue[: HUNG_MAX - len(self._hung)]
            for delivery in replaced:
                self._hung.add(delivery)
                self._leave_slot(delivery)
        for delivery in replaced:
            text = "The handler of job %s in %r has ignored its timeout, and keeps running without a slot."
            log.warning(text, delivery.id, self.codec.name)
        was_clogged, self._is_clogged = self._is_clogged, len(overdue) > len(replaced)
        if self._is_clogged and not was_clogged:
            text = "%d timed-out handlers in %r are still running, so further ones keep their slots. %s"
            log.error(
                text, HUNG_MAX, self.codec.name, "Restart the process, or use rrmq-worker --hard-timeout."
            )
        if replaced:
            self._on_available()

    async def _extend_all(self) -> None:
        while True:
            await asyncio.sleep(TICK_SECONDS)
            interval = min(self.lease / 3, EXTEND_SECONDS_MAX)
            cutoff = monotonic() - interval
            with self._lock:
                due = [each for each in self._held if each.confirmed_at <= cutoff or each.is_extension_due]
            for start in range(0, len(due), MESSAGES_PER_CALL_MAX):
                batch = due[start : start + MESSAGES_PER_CALL_MAX]
                if started := [each for each in batch if not (each.awaits_turn or each.is_spared)]:
                    await self._extend(started, max(interval, 1))
                async with self._extending_ahead:
                    if ahead := [each for each in batch if each.awaits_turn or each.is_spared]:
                        await self._extend(ahead, max(interval, 1), is_ahead=True)

    async def _extend(self, deliveries: list[Delivery], timeout: float, *, is_ahead: bool = False) -> bool:
        sent_at, lease = monotonic(), self.lease
        is_ahead = is_ahead or all(each.is_spared for each in deliveries)
        tokens = [each.token for each in deliveries]
        body = encode({"tokens": tokens, "leaseMs": to_ms(lease)})
        try:
            response = await self.transport.request(
                topic_path(self.codec.name, "extend"),
                body,
                headers={**self.transport.worker_header, **({"Prefer": "fetch=ahead"} if is_ahead else {})},
                timeout=timeout,
                urgent=True,
            )
        except RrmqError:
            for each in deliveries:
                # Another worker may have the job by now.
                if each in self._held and monotonic() - each.confirmed_at > self.lease:
                    each.interrupt()
            return False
        for each, token, result in zip(deliveries, tokens, expand_results(response.json()), strict=True):
            if each not in self._held or each.token != token:
                # The job has been suspended in the meantime.
                continue
            each.is_extension_due = lease != self.lease or (each.is_spared and not is_ahead)
            if result["ok"]:
                each.confirmed_at = sent_at
            elif not each.is_decided:
                if result["code"] == "lease-lost" and not each.is_revocable:
                    log.warning("Job %s in %r lost its lease and may run again.", each.id, self.codec.name)
                self.abandon(each)
        return True
