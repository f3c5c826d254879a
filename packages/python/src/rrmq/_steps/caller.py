"""The handler's side of a run. It turns each durable call into messages for the background loop."""

import sys
from collections import Counter
from collections.abc import Callable, Iterator
from contextlib import contextmanager
from contextvars import ContextVar
from dataclasses import dataclass
from functools import partial
from time import monotonic
from typing import Any

from .._contract import (
    LARGE_RESULT_BYTES_MAX,
    LARGE_RESULTS_VERSION,
    RESULT_BYTES_MAX,
    SIGNAL_QUEUE_NAME_BYTES_MAX,
    STEP_NAME_BYTES_MAX,
)
from .._delivery import Delivery, current_delivery, note_wait
from .._errors import Reject, RetryLater, SignalTimeout, Snooze
from .._failures import flatten, summarize
from .._messages import Duration, encode_value, to_ms
from .._process import ending_forks
from .._schema import Schema
from .._settler import log
from .._step_errors import dump_error
from .._version import explain_large_result
from .calls import Call, Finished, Misuse, Outcome, Reply, Scope, Start
from .host import StepHost
from .journal import Kind
from .policy import StepPolicy, merge_policies
from .run import Run

Inbox = Callable[[Reply], object]


class Suspended(BaseException):
    """Unwinds a threaded handler whose run has ended. `except Exception` does not catch it."""


@dataclass(eq=False)
class Attempt:
    """One run of a step function."""

    caller: "Caller"
    call: Call
    number: int
    scope: Scope
    started_at: float
    timeout: float | None
    enclosing: "Attempt | None"
    value: object = None
    has_succeeded: bool = False

    @property
    def is_overdue(self) -> bool:
        return self.timeout is not None and monotonic() - self.started_at >= self.timeout

    def list_outward(self) -> list["Attempt"]:
        """Returns this attempt and those that enclose it."""
        return [self, *(self.enclosing.list_outward() if self.enclosing else ())]


_current_attempt: ContextVar[Attempt | None] = ContextVar("current_attempt", default=None)


class Caller:
    """What threads and asyncio share. A subclass adds the way to wait for a reply."""

    # The exception that unwinds a handler.
    unwinding: type[BaseException]
    protected_seconds: float

    def __init__(self, host: StepHost, delivery: Delivery, fail: Callable[[BaseException], None]) -> None:
        self.fail = fail
        # Whether the handler's latest result is a failure that makes the job a dead letter if it escapes.
        self.is_latest_final = False
        self._host = host
        self._latest: Finished | None = None
        # The running attempts that may have passed work to a thread pool, in the order of their starts.
        self._delegating: list[Attempt] = []
        # The number of waits on each signal queue, and a marker of the code that is waiting now.
        self._wait_counts: Counter[str] = Counter()
        self._readers: dict[str, object] = {}
        self._run = Run(host, delivery, self)
        self._post(self._run.open)

    @property
    def attempt(self) -> Attempt | None:
        """The attempt of the calling code. Code that outlives a successful step belongs to the handler."""
        attempt = _current_attempt.get()
        return attempt if attempt and attempt.caller is self and not attempt.has_succeeded else None

    @property
    def is_cancelled(self) -> bool:
        """Whether the run has ended in an error, or the calling function has exceeded its timeout."""
        attempt = self.attempt
        while attempt and not attempt.is_overdue:
            attempt = attempt.enclosing
        return attempt is not None or self._run.has_failed

    def pause(self, result: Finished, on_end: Callable[[], None]) -> None:
        raise NotImplementedError

    def report_progress(self, value: bytes) -> None:
        self._post(partial(self._run.report_progress, value, is_in_function=self.attempt is not None))

    def emit(self, value: bytes) -> None:
        attempt = self.attempt
        if _current_attempt.get() is None and current_delivery.get() is not self._run.delivery:
            attempt = self._find_delegating()
        if attempt is None:
            self._post(partial(self._run.emit, value, self._run.root))
        elif not any(each.is_overdue for each in attempt.list_outward()):
            self._post(partial(self._run.emit, value, attempt.scope))

    def check_queue(self, name: str, timeout: Duration | None) -> None:
        if self.attempt:
            raise RuntimeError("Call job.signals() outside of job.step(), which a resumed job skips.")
        if not isinstance(name, str) or not 0 < len(name.encode()) <= SIGNAL_QUEUE_NAME_BYTES_MAX:
            raise ValueError(
                f"job.signals() needs a name of 1 to {SIGNAL_QUEUE_NAME_BYTES_MAX} bytes, not {name!r}."
            )
        to_ms(timeout or 0)

    def _find_delegating(self) -> Attempt | None:
        """Returns the attempt of code without a context, which the threads of a pool do not inherit.

        If several functions run in parallel, only an attempt that encloses all of them qualifies.
        """
        running, found = self._delegating.copy(), None
        while len(inner := [each for each in running if each.enclosing is found]) == 1:
            found = inner[0]
        return found

    def _may_delegate(self) -> bool:
        """Returns whether a function that starts here is taken to own the threads that have no context."""
        return True

    def _post(self, event: Callable[[], None]) -> None:
        self._host.loop.call_soon_threadsafe(event)

    def _create(self, kind: Kind, name: str, inbox: Inbox) -> Call:
        if not isinstance(name, str) or not 0 < len(name.encode()) <= STEP_NAME_BYTES_MAX:
            raise ValueError(
                f"A step name must be a string of 1 to {STEP_NAME_BYTES_MAX} bytes, not {name!r}."
            )
        attempt = self.attempt
        scope = attempt.scope if attempt else self._run.root
        return Call(name, kind, inbox, scope, scope.position)

    def _create_step(self, name: str, policy: StepPolicy | None, inbox: Inbox) -> Call:
        call = self._create("run", name, inbox)
        call.policy = merge_policies(self._host.settings.policy, policy)
        return call

    def _create_children(self, topic: str, messages: dict[str, bytes], inbox: Inbox) -> list[Call]:
        calls, group = [self._create("call", name, inbox) for name in messages], object()
        for call in calls:
            call.topic, call.message, call.group = topic, messages[call.name], group
        if self.attempt:
            # The job keeps its lease while a function waits.
            note_wait(topic)
        return calls

    def _create_sleep(self, name: str, duration: Duration, inbox: Inbox) -> Call:
        call = self._create("sleep", name, inbox)
        call.fields = {"sleepMs": to_ms(duration)}
        return call

    def _create_signal(self, name: str, timeout: Duration | None, inbox: Inbox) -> Call:
        call = self._create("signal", name, inbox)
        call.fields = {} if timeout is None else {"timeoutMs": to_ms(timeout)}
        return call

    @contextmanager
    def _reading(self, queue: str) -> Iterator[None]:
        self.check_queue(queue, None)
        marker = object()
        if self._readers.setdefault(queue, marker) is not marker:
            raise RuntimeError(
                f'The job already waits for the next "{queue}" signal. Use one loop at a time.'
            )
        try:
            yield
        finally:
            del self._readers[queue]

    def _open_wait(self, queue: str, timeout: Duration | None, inbox: Inbox) -> None:
        """Starts the next wait on a signal queue. It is never withdrawn, because it consumes a signal."""
        self._wait_counts[queue] += 1
        call = self._create_signal(f"{queue}#{self._wait_counts[queue]}", timeout, inbox)
        call.fields["queue"] = queue
        self._add(call)

    def _add(self, *calls: Call) -> None:
        is_unwinding = isinstance(sys.exc_info()[1], self.unwinding)
        self._post(partial(self._run.add, calls, self._latest, is_unwinding=is_unwinding))

    @contextmanager
    def _calling(self, *calls: Call) -> Iterator[None]:
        """Makes calls, and withdraws those that are still open when the caller stops waiting."""
        run, started_at = self._run, monotonic()
        self._add(*calls)
        try:
            yield
        except BaseException:
            self._post(partial(run.cancel, calls, to_ms(monotonic() - started_at)))
            raise

    @contextmanager
    def _attempting(self, call: Call, start: Start) -> Iterator[Attempt]:
        """Reports how a function ends. The caller runs the function and sets the attempt's `value`."""
        limit = call.policy and call.policy.timeout
        timeout = to_ms(limit) / 1000 if limit else None
        attempt = Attempt(self, call, start.attempt, start.scope, monotonic(), timeout, self.attempt)
        marker = _current_attempt.set(attempt)
        if may_delegate := self._may_delegate():
            self._delegating.append(attempt)
        try:
            with ending_forks():
                yield attempt
        except Exception as raised:
            attempt.value = raised
        finally:
            if may_delegate:
                self._delegating.remove(attempt)
            _current_attempt.reset(marker)
        self._post(self._conclude(attempt))

    def _conclude(self, attempt: Attempt) -> Callable[[], None]:
        """Returns the event for a function that has returned or raised."""
        run, call, value = self._run, attempt.call, attempt.value
        run_ms = to_ms(monotonic() - attempt.started_at)
        if attempt.is_overdue:
            text = f'Step "{call.name}" did not finish within its timeout of {attempt.timeout:g} s.'
            value = TimeoutError(text)
        if not isinstance(value, Exception):
            attempt.has_succeeded = True
            try:
                return partial(run.finish, call, Outcome(run_ms, self._encode_result(value)))
            except Exception as cause:
                # A retry would only repeat the function's side effects.
                text = f'The result of step "{call.name}" cannot be recorded: {cause}'
                return partial(run.abort, call, Reject(text))
        if snooze := next((each for each in flatten(value) if isinstance(each, Snooze)), None):
            return partial(run.abort, call, snooze)
        if call.policy and not isinstance(value, Reject | RetryLater):
            about = (call.name, run.delivery.id, self._host.consumer.codec.name, attempt.number)
            log.warning("Step %r of job %s in %r failed on attempt %d.", *about, exc_info=value)
        return partial(run.finish, call, Outcome(run_ms, raised=value, error=dump_error(value)))

    def _encode_result(self, value: object) -> bytes:
        result = encode_value(value, LARGE_RESULT_BYTES_MAX)
        if len(result) > RESULT_BYTES_MAX and self._host.consumer.version.known < LARGE_RESULTS_VERSION:
            raise explain_large_result(result)
        return result

    def _receive(self, reply: Reply) -> Finished:
        """Notes that the handler has seen a result. Raises the error of a failed or refused call."""
        if isinstance(reply, Misuse):
            raise reply.error
        if not isinstance(reply, Finished):
            raise self.unwinding
        scope, reply.is_seen = reply.call.scope, True
        self._latest, scope.position = reply, max(scope.position, reply.position)
        if scope.owner is None:
            self.is_latest_final = reply.is_final
        if reply.error is not None:
            raise reply.error
        return reply

    def _receive_signal(self, reply: Reply, schema: Schema) -> list[Any]:
        """Returns a list with the payload, or an empty list if it is invalid and the wait continues."""
        if isinstance(reply, Finished) and reply.step.phase == "completed":
            try:
                payload = schema.load(reply.step.read_result())
            except ValueError as error:
                reply.is_seen = True
                self._post(partial(self._run.refuse_signal, reply, summarize(error)))
                return []
            self._receive(reply)
            return [payload]
        raise SignalTimeout(f'Signal "{self._receive(reply).call.name}" did not arrive in time.')
