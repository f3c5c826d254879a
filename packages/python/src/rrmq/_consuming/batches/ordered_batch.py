"""Sends the outcomes of one key's batch in order, so that no job completes before one that runs again."""

from collections.abc import Callable, Sequence

from ..._handlers.settlements import CANCELED_CODES, Settlement
from ..._messages.delivery import Delivery

# After these, a job never runs again, so the batch continues behind it.
_FINAL = ("ack", "reject", *CANCELED_CODES)


def _may_be_refused(settlement: Settlement) -> bool:
    """Returns whether an outcome can be refused or delayed, so that later ones must await its result."""
    delivery = settlement.delivery
    has_extras = bool(settlement.targets) or settlement.has_large_result or delivery.has_emitted
    # After an expiry, the cluster still accepts the later acks, but not a rejection.
    return has_extras or delivery.interruption is not None or settlement.kind == "reject"


class OrderedBatch:
    """The first job that will run again breaks the batch. Every later job is released without a failure.

    A batch has these states. Callers must hold the consumer's lock.

    - Sending: The next job's outcome is sent as soon as it exists. -> awaiting, broken, done
    - Awaiting, with `_awaited`: The cluster must first confirm an outcome. -> sending, broken
    - Broken, with `_is_broken`: The remaining jobs are released once the handler has ended. -> done
    - Done: Every job's outcome has been sent.
    """

    def __init__(
        self,
        jobs: Sequence[Delivery],
        orders: dict[Delivery, "OrderedBatch"],
        send: Callable[[Settlement], None],
    ) -> None:
        """The jobs stay in `orders` until the last outcome has been sent."""
        orders.update(dict.fromkeys(jobs, self))
        self.jobs = jobs
        self._orders = orders
        self._send = send
        self._outcomes: dict[Delivery, Settlement] = {}
        self._sent: set[Delivery] = set()
        # The position of the first job whose outcome is unsent.
        self._next = 0
        # The job whose outcome must be confirmed before the next one is sent.
        self._awaited: Delivery | None = None
        self._is_broken = False
        self._has_ended = False

    def list_behind_break(self) -> Sequence[Delivery]:
        for at, job in enumerate(self.jobs):
            outcome = self._outcomes.get(job)
            if job.ended_as not in _FINAL and (outcome.kind not in _FINAL if outcome else job.interruption):
                return self.jobs[at + 1 :]
        return ()

    def find_failing(self) -> Delivery | None:
        """Returns the job that pays for a failure of the whole handler."""
        spared = set(self.list_behind_break())
        return next((each for each in self.jobs if not (each.is_decided or each in spared)), None)

    def hold(self, settlement: Settlement) -> None:
        settlement.delivery.outcome = "held"
        self._outcomes[settlement.delivery] = settlement
        self._advance()

    def note_ended(self, job: Delivery) -> None:
        """Learns that the worker no longer holds a job."""
        if job is self._awaited:
            self._awaited = None
        if job in self._sent and job.ended_as not in _FINAL:
            self._is_broken = True
        self._advance()

    def end(self) -> None:
        """Learns that the handler has ended. An earlier release would let the key's next batch start."""
        self._has_ended = True
        self._advance()

    def _advance(self) -> None:
        while self._awaited is None and self._next < len(self.jobs):
            job = self.jobs[self._next]
            outcome = None if self._is_broken else self._outcomes.get(job)
            if job.ended_as in CANCELED_CODES:
                pass
            elif outcome is not None:
                self._is_broken = outcome.kind not in _FINAL
                if not self._is_broken and _may_be_refused(outcome):
                    self._awaited = job
                self._sent.add(job)
                self._send(outcome)
            elif self._has_ended:
                self._is_broken = True
                self._send(Settlement(job, "release"))
            else:
                return
            self._next += 1
            if self._next == len(self.jobs):
                for each in self.jobs:
                    del self._orders[each]
