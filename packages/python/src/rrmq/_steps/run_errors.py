"""Decides how a run ends after a request or a turn has failed."""

from .._common.log import log
from .._errors import Reject, RrmqError, Snooze
from .._handlers.failures import OUTDATED_SECONDS
from .._handlers.settlements import CANCELED_CODES, LOST_CODES
from .._transport.transport import is_outage
from .run_context import RunContext
from .run_finisher import RunFinisher
from .run_state import RunState


def handle_error(run: RunContext, finisher: RunFinisher, error: Exception) -> None:
    if isinstance(error, Snooze):
        return run.lifecycle.interrupt(error)
    code = error.code if isinstance(error, RrmqError) else None
    if code in (*LOST_CODES, *CANCELED_CODES):
        return finisher.discard(code)
    log.error("Job %s in %r cannot continue: %s", run.delivery.id, run.host.consumer.codec.name, error)
    if run.lifecycle.state in (RunState.RESUMING, RunState.ENDED):
        # The run has no lease with which to settle the job.
        return finisher.discard()
    if code == "member-outdated":
        error = Snooze(OUTDATED_SECONDS)
    elif code in ("too-many-steps", "results-too-large"):
        error = Reject(str(error))
    elif isinstance(error, RrmqError) and is_outage(error):
        error = Snooze(0)
    run.lifecycle.interrupt(error)
