"""Enforces `job_timeout`, and frees the slots of handlers that ignore it."""

import asyncio
import math
from collections.abc import Callable
from itertools import chain
from typing import NamedTuple

from .._common.log import log
from .._handlers.failures import is_rejection
from .._handlers.reports import report_failure
from .._handlers.settlements import Kind
from .._messages.delivery import Delivery
from .slots import Slots

# The worker gives a handler that it has interrupted or unwound this long to run its `finally` blocks.
UNWIND_SECONDS = 1.0
# Each timed-out handler that never returns keeps a thread and its connections, so their number is limited.
HUNG_MAX = 64
# A shorter pause of the process is ordinary load, which counts toward every timeout.
FREEZE_SECONDS_MIN = 0.25
# A handler without a timeout may block the jobs of other workers for this long.
BLOCK_SECONDS_MAX = 3600

# The timeouts of the running workers, which share the GIL and may share an event loop.
active_timeouts: set["JobTimeout"] = set()


class TimeLimit(NamedTuple):
    """How long a handler may run, and how its job is settled if it runs longer."""

    seconds: float
    kind: Kind

    @property
    def reason(self) -> str:
        return f"The handler did not finish within the job timeout of {self.seconds:g} s."


def _share_loop(one: Delivery, other: Delivery) -> bool:
    first, second = one.task, other.task
    return first is not None and second is not None and first.get_loop() is second.get_loop()


class JobTimeout:
    def __init__(
        self,
        topic: str,
        seconds: float,
        slots: Slots,
        on_late: Callable[[Delivery, TimeLimit | None], bool],
        *,
        is_supervised: bool,
    ) -> None:
        """`on_late` gets each handler that is past its limit, and the limit if the job has no outcome yet.

        It returns whether it has failed the job.
        """
        self._topic = topic
        self._seconds = seconds
        self._slots = slots
        self._on_late = on_late
        self._is_supervised = is_supervised
        self._is_clogged = False
        self._checked_at = 0.0

    def _get_seconds(self, delivery: Delivery) -> float:
        return delivery.timeout or self._seconds

    def find_limit(self, delivery: Delivery) -> TimeLimit | None:
        seconds = self._get_seconds(delivery)
        if seconds == math.inf:
            return None
        retry_on = delivery.retry_on
        is_final = retry_on is not None and is_rejection(TimeoutError(), retry_on)
        return TimeLimit(seconds, "reject" if is_final else "nack")

    def _list_running(self) -> list[Delivery]:
        with self._slots.lock:
            return list(self._slots.running)

    def _list_on_time(self, now: float) -> list[Delivery]:
        """Returns the running jobs that may still block."""
        # Excused time counts here, or two jobs would excuse each other forever.
        limits = ((each, self._get_seconds(each)) for each in self._list_running() if not each.is_interrupted)
        return [
            each
            for each, seconds in limits
            if now - each.started_at + each.excused_seconds
            <= (BLOCK_SECONDS_MAX if seconds == math.inf else seconds)
        ]

    def _excuse_blocks(self, running: list[Delivery], now: float) -> None:
        """Stops the timeouts for the time in which another handler has held the GIL or their event loop."""
        since, self._checked_at = self._checked_at, now
        others = active_timeouts - {self}
        has_ended_job = any(each._slots.left_at > since for each in others)
        foreign: list[Delivery] | None = None
        own: list[Delivery] = []
        for delivery in running:
            seconds, task = self._get_seconds(delivery), delivery.task
            elapsed = now - max(since, delivery.started_at)
            was_frozen = elapsed >= FREEZE_SECONDS_MIN
            is_held_up = task is not None and asyncio.current_task(task.get_loop()) not in (None, task)
            if seconds == math.inf or delivery.is_interrupted or not (was_frozen or is_held_up):
                continue
            if foreign is None:
                foreign = [job for each in others for job in each._list_on_time(now)]
                own = self._list_on_time(now)
            # The tasks of one worker can have different timeouts.
            suspects = chain(foreign, (each for each in own if self._get_seconds(each) > seconds))
            if was_frozen:
                is_excused = has_ended_job or any(suspects)
            else:
                is_excused = any(_share_loop(delivery, each) for each in suspects)
            if is_excused and elapsed > 0:
                delivery.started_at += elapsed
                delivery.excused_seconds += elapsed

    def fail_late(self, now: float) -> None:
        running = self._list_running()
        self._excuse_blocks(running, now)
        for delivery in running:
            has_started = not (delivery.awaits_turn or delivery.is_announcing)
            seconds = self._get_seconds(delivery)
            is_late = has_started and min(now, delivery.stalled_at) - delivery.started_at > seconds
            is_open = not delivery.is_decided and delivery.kill_at is None
            if is_late and is_open and (limit := self.find_limit(delivery)):
                # A slow report before the decision would give the handler time to complete the job.
                if self._on_late(delivery, limit):
                    error = TimeoutError(limit.reason)
                    report_failure(delivery, self._topic, error, is_final=limit.kind == "reject")
                delivery.interrupt()
            elif is_late and delivery.is_interrupted:
                # The handler has lost its job in another way, but its time limit still applies.
                self._on_late(delivery, None)

    def replace_hung(self, now: float) -> bool:
        """Returns whether any slot has become free."""
        slots, cutoff = self._slots, now - UNWIND_SECONDS
        with slots.lock:
            overdue = [
                each
                for each in slots.running
                if each.is_interrupted
                and each.started_at + self._get_seconds(each) < cutoff
                # A job that took over the slot would be killed together with the handler.
                and not each.awaits_kill(cutoff)
            ]
            # The worker command kills the process once no handler has a slot.
            replaced = overdue if self._is_supervised else overdue[: HUNG_MAX - len(slots.hung)]
            for delivery in replaced:
                slots.hung.add(delivery)
                slots.leave(delivery)
        for delivery in () if self._is_supervised else replaced:
            text = "The handler of job %s in %r has ignored its timeout, and keeps running without a slot."
            log.warning(text, delivery.id, self._topic)
        was_clogged, self._is_clogged = self._is_clogged, len(overdue) > len(replaced)
        if self._is_clogged and not was_clogged:
            text = "%d timed-out handlers in %r are still running, so further ones keep their slots. %s"
            log.error(text, HUNG_MAX, self._topic, "Restart the process, or use rrmq-worker on Unix.")
        return bool(replaced)
