"""Enforces `job_timeout`, and frees the slots of handlers that ignore it."""

from collections.abc import Callable

from .._common.log import log
from .._handlers.failures import is_rejection
from .._handlers.reports import report_failure
from .._handlers.settlements import Settlement, make_settlement
from .._messages.delivery import Delivery
from .slots import Slots

# The worker gives a handler that it has interrupted or unwound this long to run its `finally` blocks.
UNWIND_SECONDS = 1.0
# Each timed-out handler that never returns keeps a thread and its connections, so their number is limited.
HUNG_MAX = 64


class JobTimeout:
    def __init__(
        self, topic: str, seconds: float, slots: Slots, decide: Callable[[Settlement], None]
    ) -> None:
        self._topic = topic
        self._seconds = seconds
        self._slots = slots
        self._decide = decide
        self._is_clogged = False

    def _get_seconds(self, delivery: Delivery) -> float:
        return delivery.timeout or self._seconds

    def fail_late(self, now: float) -> None:
        with self._slots.lock:
            running = list(self._slots.running)
        for delivery in running:
            has_started = not (delivery.awaits_turn or delivery.is_announcing)
            seconds = self._get_seconds(delivery)
            is_late = has_started and min(now, delivery.stalled_at) - delivery.started_at > seconds
            if is_late and not delivery.is_decided:
                error = TimeoutError(f"The handler did not finish within the job timeout of {seconds:g} s.")
                is_final = is_rejection(error, delivery.retry_on)
                self._decide(make_settlement(delivery, "reject" if is_final else "nack", reason=str(error)))
                # A slow report before the decision would give the handler time to complete the job.
                report_failure(delivery, self._topic, error, is_final=is_final)
                delivery.interrupt()

    def replace_hung(self, now: float) -> bool:
        """Returns whether any slot has become free."""
        slots, cutoff = self._slots, now - UNWIND_SECONDS
        with slots.lock:
            overdue = [
                each
                for each in slots.running
                if each.is_interrupted and each.started_at + self._get_seconds(each) < cutoff
            ]
            replaced = overdue[: HUNG_MAX - len(slots.hung)]
            for delivery in replaced:
                slots.hung.add(delivery)
                slots.leave(delivery)
        for delivery in replaced:
            text = "The handler of job %s in %r has ignored its timeout, and keeps running without a slot."
            log.warning(text, delivery.id, self._topic)
        was_clogged, self._is_clogged = self._is_clogged, len(overdue) > len(replaced)
        if self._is_clogged and not was_clogged:
            text = "%d timed-out handlers in %r are still running, so further ones keep their slots. %s"
            log.error(text, HUNG_MAX, self._topic, "Restart the process, or use rrmq-worker --hard-timeout.")
        return bool(replaced)
