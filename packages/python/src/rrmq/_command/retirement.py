"""Ends a child that has reached `--max-jobs` or has a hung handler.

Its other jobs are not interrupted, and its slots do not stay idle.
"""

import asyncio
from collections import Counter
from collections.abc import Callable, Mapping
from time import monotonic

from .._consuming.consumer import Consumer

# Most jobs end within this time, and their process then never runs beside its replacement.
HANDOVER_SECONDS = 1.0
# After this long, handlers that only wait outside a step function continue in another process.
WAITING_SECONDS_MAX = 10
REVIEW_SECONDS = 0.02


def share_slots(consumers: list[Consumer], busy: Mapping[str, int]) -> list[int]:
    """Returns how many slots each worker must leave to the jobs of earlier processes."""
    left, shares = Counter(busy), []
    for consumer in consumers:
        shares.append(min(left[consumer.codec.name], consumer.concurrency))
        left[consumer.codec.name] -= shares[-1]
    return shares


def _is_working(consumer: Consumer) -> bool:
    slots = consumer.slots
    with slots.lock:
        return bool(slots.running or consumer.hooks.running) or any(
            each.is_in_nested_wait for each in slots.idle
        )


async def finish_jobs(
    consumers: list[Consumer], hand_over: Callable[[Mapping[str, int]], None], is_replaced: Callable[[], bool]
) -> None:
    """Returns when paused workers can stop. It reports their busy slots once a replacement is needed.

    The workers cannot simply stop, because a stopping worker starts no step and has a `shutdown_timeout`.
    """
    started_at, reported = monotonic(), None
    paused = asyncio.gather(*(each.wait_until_paused() for each in consumers))
    while True:
        seconds = monotonic() - started_at
        workers = [each for each in consumers if each.parent is None]
        is_working = any(map(_is_working, consumers))
        if not is_working and (paused.done() or seconds > WAITING_SECONDS_MAX):
            return
        busy = Counter[str]()
        for each in workers:
            busy[each.codec.name] += len(each.slots.running)
            # The application may have resumed the worker.
            if not each.is_paused:
                each.set_paused(True)
        has_jobs = is_working or any(each.slots.idle for each in workers)
        has_idle_slot = any(
            len(each.slots.running) + each.reserved_slots < each.concurrency for each in workers
        )
        needs_replacement = has_jobs and has_idle_slot and seconds > HANDOVER_SECONDS
        is_due = reported is not None or is_replaced() or needs_replacement
        if is_due and busy != reported:
            hand_over(reported := busy)
        await asyncio.sleep(REVIEW_SECONDS)
