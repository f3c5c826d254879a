"""Lists the objects that the parts of one run share."""

from collections.abc import Callable, Sequence
from dataclasses import dataclass
from typing import Protocol

from .._messages.delivery import Delivery
from .calls import Call, Finished
from .host import HostedRun, StepHost
from .ledger import Ledger
from .link import Link
from .run_lifecycle import RunLifecycle
from .turns import Turns


class Handler(Protocol):
    """The handler's side of a run."""

    # How long even a full worker keeps the handler alive, so that its other branches can reach their calls.
    protected_seconds: float

    def pause(self, result: Finished, on_end: Callable[[], None]) -> None:
        """Gives the handler a moment to react to its latest result."""

    def inspect(self, calls: Sequence[Call], on_end: Callable[[bool], None]) -> None:
        """Reports whether all of the handler's code is known to wait for these open calls."""

    def fail(self, error: BaseException) -> None:
        """Settles the job as if the handler had raised `error`."""


@dataclass(frozen=True)
class RunContext:
    host: StepHost
    # The whole run, as the host knows it.
    hosted: HostedRun
    delivery: Delivery
    handler: Handler
    ledger: Ledger
    turns: Turns
    link: Link
    lifecycle: RunLifecycle
