"""The jobs that a batch handler gets, and can settle one by one."""

from typing import Any

from ..._common.durations import Duration, to_ms
from ..._common.tracing import end_span
from ..._errors import Reject, Snooze
from ..._handlers.failures import describe
from ..._handlers.reports import report_failure
from ..._handlers.returned import require_finished
from ..._handlers.settlements import Kind, Settlement, make_settlement
from ..._messages.codec import Body
from ..._messages.delivery import Delivery
from ..._platform.loop import await_on, block_on
from ..._steps.host import StepHost
from ..consumer import Consumer
from ..job import UNCHANGED, BaseJob


class BaseBatchJob(BaseJob[Body]):
    """Any thread may settle a job. The outcome is sent in the background, and only the first one counts."""

    # Whether a batch task has kept the job from its function.
    _is_left_out = False

    def __init__(self, host: StepHost[Consumer], delivery: Delivery) -> None:
        super().__init__(host, delivery)
        # A batch has no durable steps, even if another handler has recorded some.
        delivery.fields.pop("hasSteps", None)
        if self._consumer.options.get("on_failed"):
            delivery.job = self

    def ack(self, result: object = None) -> None:
        """Completes the job, even if the handler raises afterward. Do not await the call.

        Passing an exception has the effect that raising it would have for a single job.
        """
        self._check_process()
        error = result if isinstance(result, BaseException) else None
        self._settle(require_finished(result), error)

    def nack(self, reason: BaseException | str | None = None, *, delay: Duration | None = None) -> None:
        """Counts a failure, and retries the job after `delay` or its backoff. Do not await the call."""
        fields = {} if delay is None else {"delayMs": to_ms(delay)}
        self._settle_failure("nack", reason, fields)

    def reject(self, reason: BaseException | str | None = None) -> None:
        """Makes the job a dead letter without retrying it. Do not await the call."""
        self._settle_failure("reject", reason, {})

    def release(self, *, delay: Duration = 0) -> None:
        """Returns the job to its topic without counting a failure. Do not await the call."""
        self._check_process()
        self._settle(None, Snooze(delay))

    @property
    def _is_open(self) -> bool:
        return self._delivery.outcome == "open" and not self._delivery.interruption

    @property
    def _may_ack_late(self) -> bool:
        return super()._may_ack_late and not self._is_left_out

    def _settle_failure(self, kind: Kind, reason: BaseException | str | None, fields: dict[str, int]) -> None:
        self._check_process()
        if not self._is_open:
            # The work has failed, so a job whose lease has expired must not be acked late.
            self._delivery.reveal_interruption()
            return
        if isinstance(reason, BaseException):
            error, text = reason, describe(reason)
        else:
            rejection = Reject(reason or f"The handler called {kind}().")
            error, text = rejection if kind == "reject" else RuntimeError(rejection), describe(rejection)
        settlement = make_settlement(self._delivery, kind, reason=text, **fields)
        settlement.stop_seconds = self._assess_stop(error)
        report_failure(self._delivery, self.topic, error, is_final=kind == "reject")
        self._consumer.leases.conclude(settlement)

    def _settle(self, value: object, error: BaseException | None) -> None:
        super()._settle(value, error)
        if self._delivery.interruption:
            self._delivery.reveal_interruption()
        if self._delivery.span:
            end_span(self._delivery.span)

    def _complete(self, value: object) -> Settlement:
        if value is None:
            # The job has no result for the topic's schema to check.
            return self._create_ack(None, is_timed=self._delivery.keeps_result)
        return super()._complete(value)


class BatchJob(BaseBatchJob[Body]):
    """A job in a batch. It has the fields of `Job`, but no durable steps."""

    def update(
        self, *, body: Body = UNCHANGED, priority: int | None = None, content_type: str | None = None
    ) -> None:
        """Changes the stored body or priority for later attempts. This attempt keeps its `body`."""
        block_on(self._update(self._encode_update(body, priority, content_type)))

    def dependencies(self) -> dict[str, Any]:
        """Returns the results of the completed flow steps that this job depends on, by name."""
        return block_on(self._fetch_dependencies())


class AsyncBatchJob(BaseBatchJob[Body]):
    """A job in a batch. It has the fields of `AsyncJob`, but no durable steps."""

    async def update(
        self, *, body: Body = UNCHANGED, priority: int | None = None, content_type: str | None = None
    ) -> None:
        """Changes the stored body or priority for later attempts. This attempt keeps its `body`."""
        await await_on(self._update(self._encode_update(body, priority, content_type)))

    async def dependencies(self) -> dict[str, Any]:
        """Returns the results of the completed flow steps that this job depends on, by name."""
        return await await_on(self._fetch_dependencies())
