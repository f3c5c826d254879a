"""The interface through which the worker command follows the workers of its process."""

import math
from collections.abc import Iterable
from typing import Generic, NamedTuple, TypeVar

from .._common.log import log
from .._handlers.settlements import Kind, Settlement
from .._messages.delivery import Delivery
from .shared_slots import SharedSlots

C = TypeVar("C")


class TimeLimit(NamedTuple):
    """How long a handler may run, and how its job is settled if it runs longer."""

    seconds: float
    kind: Kind = "nack"

    @property
    def reason(self) -> str:
        return f"The handler did not finish within the job timeout of {self.seconds:g} s."

    def is_final_for(self, job: Delivery) -> bool:
        """Returns whether the timeout's failure lets neither a retry nor the next job of a key start."""
        return (self.kind == "reject" or job.is_last_attempt) and job.fields.get("key") is None


class Observer(Generic[C]):
    """Learns which jobs the consumers hold and run. The worker command overrides these methods."""

    hard_timeout: float = math.inf
    # The value of `--kill-after`, or else 0 if the process has a supervisor that can kill it.
    kill_after: float | None = None
    # Whether the process exists only to run workers, so that blocking it holds up no application.
    owns_process = False
    # The slots of `--max-concurrency`, for the workers that have none of their own.
    slots: SharedSlots | None = None

    def log_setup(self, text: str) -> None:
        """Logs a step of a worker's start."""
        log.info("%s", text)

    def note_worker(self, consumer: C) -> None: ...

    def note_held(self, consumer: C, deliveries: Iterable[Delivery]) -> None: ...

    def note_dropped(self, delivery: Delivery) -> None: ...

    def note_decided(self, consumer: C, settlement: Settlement) -> None:
        """Learns a job's outcome before it is sent, so that a supervisor can send it after a crash."""

    def has_unsaved_outcome(self) -> bool:
        """Returns whether a supervisor lacks an outcome that the cluster has not confirmed yet."""
        return False

    def note_batch(self, deliveries: Iterable[Delivery], *, is_ordered: bool) -> None:
        """Learns that these jobs are about to start in one call of a handler."""

    def note_started(self, consumer: C, delivery: Delivery, limit: TimeLimit | None, *, is_new: bool) -> None:
        """Learns that a handler or a hook is using its time. A hook has no `limit`."""

    def note_spared(self, delivery: Delivery) -> None: ...

    def note_ended(self, delivery: Delivery) -> None: ...

    def note_limit(self, delivery: Delivery, limit: TimeLimit) -> None:
        """Learns that a running job has got its own time limit."""

    def note_excused(self, delivery: Delivery, seconds: float) -> None:
        """Learns that another handler has blocked a running job for this long."""

    def note_overdue(
        self, consumer: C, delivery: Delivery, limit: TimeLimit | None, *, is_canceled: bool
    ) -> None:
        """Learns that a handler must end or be killed. `limit` is set if the job must then fail."""

    def note_returned(self, delivery: Delivery) -> None:
        """Learns that an overdue handler has ended. `note_ended` only says that its slot is not in use."""

    def get_kept_at(self) -> float:
        """Returns when a supervisor last extended the leases of the started jobs."""
        return -math.inf
