"""What the layers below `_consuming` know about the handler that calls them."""

import asyncio
from collections.abc import Callable, Sequence
from concurrent.futures import Future
from dataclasses import dataclass
from typing import Any, Generic, Literal, TypeVar

from .._common.retry_on import RetryOn

D = TypeVar("D")


@dataclass(eq=False, slots=True, kw_only=True)
class Signal:
    """Tells a handler to stop. Any thread may use it, without a lock. `interruption` has these states:

    - `None`: The handler may continue. -> `expired`, `final`
    - `expired`: The lease has run out, but the handler has not noticed, so its ack is sent. -> `final`
    - `final`: The handler may have skipped some of its work, so its outcome is ignored.
    """

    interruption: Literal["expired", "final"] | None = None
    # Cancels an async handler at the first interruption.
    on_interrupt: Callable[[], object] | None = None
    # Tells the job's durable steps about an interruption, a free slot or a shutdown.
    on_change: Callable[[], object] | None = None

    def interrupt(self, *, has_expired: bool = False) -> None:
        is_first = self.interruption is None
        if is_first or not has_expired:
            self.interruption = "expired" if has_expired else "final"
        if is_first:
            if notify := self.on_interrupt:
                notify()
            self.note_change()

    def reveal_interruption(self) -> bool:
        """Returns whether there is an interruption, to a handler that may then skip the rest of its work."""
        if is_interrupted := self.interruption is not None:
            self.interruption = "final"
        return is_interrupted

    def cancel_task(self, task: asyncio.Task[Any]) -> None:
        """Interrupts an async handler. Call it on the task's loop."""
        if task.cancel():
            self.reveal_interruption()

    def note_change(self) -> None:
        if notify := self.on_change:
            notify()


class HandlerCall(Generic[D]):
    """A call of a handler or a hook. Only `HandlerRun` has a slot, so it implements the methods."""

    started_at = 0.0
    # The call's asyncio task, and its functions in the default executor. The task's loop sets both.
    task: asyncio.Task[Any] | None = None
    thread_calls: set[Future[Any]] | None = None

    # The event loop for which the call's thread waits. The task may not have started there yet.
    loop: asyncio.AbstractEventLoop | None = None

    def __init__(self, deliveries: Sequence[D], signal: Signal) -> None:
        self.deliveries = deliveries
        self.signal = signal

    def set_limit(self, seconds: float | None, retry_on: RetryOn | None) -> None: ...

    @property
    def shares_slots(self) -> bool:
        return False

    def move_to(self, state: Literal["running", "idle"], *, keeps_own_slot: bool = False) -> None: ...

    def request_slot(self) -> bool:
        return False

    def note_nested_wait(self, *, is_waiting: bool) -> None: ...

    def extend_timeout(self, seconds: float) -> None: ...

    def begin_stall(self) -> None: ...

    def end_stall(self) -> None: ...

    def note_canceled(self, delivery: D) -> None: ...
