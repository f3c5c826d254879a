"""Enforces `job_timeout`, and frees the slots of handlers that ignore it."""

import asyncio
import math
from itertools import chain
from typing import Any

from .._common.log import log
from .._messages.delivery import Delivery
from .._messages.handler_call import HandlerCall
from .._messages.waits import waits
from .handler_run import HandlerRun, overdue_runs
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


def _share_loop(one: HandlerRun, other: HandlerRun) -> bool:
    first, second = one.task, other.task
    return first is not None and second is not None and first.get_loop() is second.get_loop()


def _find_loop(call: HandlerCall[Delivery]) -> asyncio.AbstractEventLoop | None:
    return task.get_loop() if (task := call.task) else call.loop


def _has_free_waiter(blocked_loops: set[asyncio.AbstractEventLoop]) -> bool:
    """Returns whether code waits for a job, and could continue. That job may depend on a hung one."""
    calls = (each.call for each in waits.list_open())
    return any(
        not (each and (each.signal.interruption or _find_loop(each) in blocked_loops)) for each in calls
    )


def _excuse(run: HandlerRun, seconds: float) -> None:
    if seconds > 0:
        run.count_from(run.started_at + seconds)
        run.excused_seconds += seconds


class JobTimeout:
    """Watches all runs of a consumer from the background loop, because a timer for each would cost more."""

    def __init__(self, topic: str, slots: Slots[HandlerRun], kill_after: float | None) -> None:
        self._topic = topic
        self._slots = slots
        self._kill_after = kill_after
        self._is_supervised = kill_after is not None
        self._is_clogged = False
        self._checked_at = 0.0
        # The task that was running on each event loop of a timed-out handler at the previous tick.
        self._loop_tasks: dict[asyncio.AbstractEventLoop, asyncio.Task[Any]] = {}

    def enforce(self, now: float) -> bool:
        """Returns whether any slot has become free."""
        slots, running = self._slots, self._list_running()
        overdue = list(overdue_runs.copy())
        blocked_loops = self._find_blocked_loops(overdue)
        self._excuse_blocks(running, now, overdue, blocked_loops)
        for run in running:
            if min(now, run.stalled_at) - run.started_at > run.limit.seconds:
                run.time_out()
        with slots.lock:
            for run in (*slots.running, *slots.idle, *slots.hung) if self._is_supervised else ():
                if run.kill_at is not None:
                    run.report_withheld(now - min(self._kill_after or math.inf, UNWIND_SECONDS) / 2)
            if self._kill_after == 0 and slots.hung and _has_free_waiter(blocked_loops):
                for run in list(slots.hung):
                    run.send_final_failures()
        return self._replace_hung(now)

    def _find_blocked_loops(self, overdue: list[HandlerRun]) -> set[asyncio.AbstractEventLoop]:
        """Returns the event loops of these runs on which one task has been running since the last tick."""
        loops = (task.get_loop() for each in overdue if (task := each.task))
        previous = self._loop_tasks
        self._loop_tasks = {loop: task for loop in loops if (task := asyncio.current_task(loop))}
        return {loop for loop, task in self._loop_tasks.items() if previous.get(loop) is task}

    def _list_running(self) -> list[HandlerRun]:
        with self._slots.lock:
            return list(self._slots.running)

    def _list_on_time(self, now: float) -> list[HandlerRun]:
        """Returns the runs that may still block."""
        # Excused time counts here, or two jobs would excuse each other forever.
        limits = ((each, each.limit.seconds) for each in self._list_running() if not each.signal.interruption)
        return [
            each
            for each, seconds in limits
            if now - each.started_at + each.excused_seconds
            <= (BLOCK_SECONDS_MAX if seconds == math.inf else seconds)
        ]

    def _excuse_blocks(
        self,
        running: list[HandlerRun],
        now: float,
        overdue: list[HandlerRun],
        blocked_loops: set[asyncio.AbstractEventLoop],
    ) -> None:
        """Stops the timeouts for the time in which another handler has held the GIL or their event loop.

        A wait for a hung job of this process does not count either. The mere presence of one excuses nothing.
        """
        waiting = {each.call for each in waits.list_open() if each.is_blocked} if overdue else set()
        since, self._checked_at = self._checked_at, now
        others = active_timeouts - {self}
        has_ended_job = any(each._slots.left_at > since for each in others)
        foreign: list[HandlerRun] | None = None
        own: list[HandlerRun] = []
        for run in running:
            seconds, task = run.limit.seconds, run.task
            elapsed = now - max(since, run.started_at)
            was_frozen = elapsed >= FREEZE_SECONDS_MIN
            is_held_up = task is not None and asyncio.current_task(task.get_loop()) not in (None, task)
            if seconds == math.inf or run.signal.interruption:
                continue
            # A handler that blocks the loop itself has no excuse.
            is_stuck = _find_loop(run) in blocked_loops and task not in self._loop_tasks.values()
            is_blocked = run in waiting or is_stuck
            is_excused = is_blocked or (was_frozen and bool(overdue))
            if is_excused:
                _excuse(run, elapsed)
            if not (is_blocked or is_held_up):
                run.grant_excused_time()
            if is_excused or not (was_frozen or is_held_up):
                continue
            if foreign is None:
                foreign = [job for each in others for job in each._list_on_time(now)]
                own = self._list_on_time(now)
            # The tasks of one worker can have different timeouts.
            suspects = chain(foreign, (each for each in own if each.limit.seconds > seconds))
            if was_frozen:
                is_excused = has_ended_job or any(suspects)
            else:
                is_excused = any(_share_loop(run, each) for each in suspects)
            if is_excused:
                _excuse(run, elapsed)

    def _replace_hung(self, now: float) -> bool:
        slots, cutoff = self._slots, now - UNWIND_SECONDS
        with slots.lock:
            overdue = [
                each
                for each in slots.running
                if each.signal.interruption
                and each.started_at + each.limit.seconds < cutoff
                # A job that took over the slot would be killed together with the handler.
                and not each.awaits_kill(cutoff)
            ]
            # The worker command kills the process once no handler has a slot.
            replaced = overdue if self._is_supervised else overdue[: HUNG_MAX - len(slots.hung)]
            for run in replaced:
                run.give_up()
        for run in () if self._is_supervised else replaced:
            text = "The handler of job %s in %r has ignored its timeout, and keeps running without a slot."
            log.warning(text, run.deliveries[0].id, self._topic)
        was_clogged, self._is_clogged = self._is_clogged, len(overdue) > len(replaced)
        if self._is_clogged and not was_clogged:
            text = "%d timed-out handlers in %r are still running, so further ones keep their slots. %s"
            log.error(text, HUNG_MAX, self._topic, "Restart the process, or use rrmq-worker on Unix.")
        return bool(replaced)
