"""Durable calls that block the calling thread. Several threads of a handler may make them at once."""

import threading
from collections.abc import Callable, Sequence
from typing import Any

from .._common.durations import Duration
from .._common.schema import Schema
from .._handlers.returned import require_finished
from .._messages.delivery import Delivery
from .._platform.loop import block_on
from .._platform.threads import SimpleQueue
from .caller import Caller, Inbox, Suspended, Work
from .calls import Call, Finished, Reply, Split, Start
from .children import Children
from .host import StepHost
from .journal import Kind
from .nested_waits import release_connections
from .policy import StepPolicy
from .transactions import describe_refusal, find_transaction

# The time that a handler's threads get to react to a result. It is twice Python's switch interval.
PAUSE_SECONDS = 0.01


class ThreadCaller(Caller):
    unwinding = Suspended
    # Unwinding does not stop a working thread, whose next durable call wakes the job.
    protected_seconds = 0

    def __init__(
        self, host: StepHost, delivery: Delivery, fail: Callable[[BaseException], None], thread: int
    ) -> None:
        self._thread = thread
        super().__init__(host, delivery, fail)

    def pause(self, result: Finished, on_end: Callable[[], None]) -> None:
        # The pause starts only when a thread has picked up the result.
        if result.is_seen:
            self._host.loop.call_later(PAUSE_SECONDS, on_end)
        else:
            self._host.loop.call_later(PAUSE_SECONDS / 10, self.pause, result, on_end)

    def inspect(self, calls: Sequence[Call], on_end: Callable[[bool], None]) -> None:
        on_end(bool(calls) and self._threads.are_blocked({each.thread for each in calls}, self._thread))

    def step(self, name: str, policy: StepPolicy | None, function: object, run: Work) -> Any:
        inbox: SimpleQueue[Reply] = SimpleQueue()
        call = self._create_step(name, policy, function, inbox.put)
        # The threads of a pool do not inherit the context that identifies the enclosing step.
        call.may_be_nested = bool(self._delegating)
        with self._calling(call):
            while isinstance(reply := inbox.get(), Start):
                with self._attempting(call, reply) as attempt:
                    attempt.value = require_finished(run(attempt), f'Step "{name}"')
            return self._read_value(self._receive(reply).step, function)

    def guard(self, name: str, before: object, removed: object) -> bool:
        inbox: SimpleQueue[Reply] = SimpleQueue()
        guard = self._parse_guard(name, before, removed, inbox.put)
        if isinstance(guard, Call):
            self._add(guard)
            inbox.get()
            raise Suspended
        return self._check_verdict(block_on(self._run.evaluate(guard)))

    def call(self, children: Children) -> Any:
        inbox: SimpleQueue[Reply] = SimpleQueue()
        with self._calling(self._prepare_wait(self._create_child(children, inbox.put))):
            return self._read_child(children, self._receive(inbox.get()).step)

    def call_many(self, children: Children) -> list[Any]:
        inbox: SimpleQueue[Reply] = SimpleQueue()
        call = self._create_fan_out(children, inbox.put)
        if call.fan_out and not call.fan_out.total and block_on(self._is_unrecorded(call)):
            return []
        with self._calling(self._prepare_wait(call)):
            if not isinstance(reply := inbox.get(), Split):
                return self._receive_fan_out(reply, children)
        results: dict[Call, Any] = dict.fromkeys(calls := self._split(call))
        with self._calling(*calls):
            for _ in calls:
                self._receive_part(inbox.get(), children, results)
        return list(results.values())

    def sleep(self, name: str, duration: Duration) -> None:
        inbox: SimpleQueue[Reply] = SimpleQueue()
        with self._calling(self._prepare_wait(self._create_sleep(name, duration, inbox.put))):
            self._receive(inbox.get())

    def wait_for_signal(
        self, name: str, timeout: Duration | None, schema: Schema, description: object
    ) -> Any:
        inbox: SimpleQueue[Reply] = SimpleQueue()
        with self._calling(self._prepare_wait(self._create_signal(name, timeout, description, inbox.put))):
            while not (payloads := self._receive_signal(inbox.get(), schema)):
                pass
        return payloads[0]

    def take_signal(self, queue: str, timeout: Duration | None, schema: Schema, description: object) -> Any:
        inbox: SimpleQueue[Reply] = SimpleQueue()
        with self._reading(queue, timeout, description, inbox.put) as call:
            self._open_wait(call)
            while not (payloads := self._receive_signal(inbox.get(), schema)):
                pass
        return payloads[0]

    def predict_end(self, error: BaseException | None) -> BaseException | None:
        return block_on(self._run.predict_end(error))

    def close(self, error: BaseException | None) -> BaseException | None:
        """Ends the run, and returns the error that decides the job."""
        return block_on(self._run.close(error, is_unwinding=isinstance(error, Suspended)))

    def _create(self, kind: Kind, name: str, inbox: Inbox) -> Call:
        call = super()._create(kind, name, inbox)
        if alias := find_transaction(self._run.delivery):
            self._note_misuse(call, describe_refusal(name, alias))
        return call

    def _prepare_wait(self, call: Call) -> Call:
        if self.attempt:
            release_connections()
        return call

    def _may_delegate(self) -> bool:
        # Beside a function in a pool, the other threads of that pool run the handler's own code.
        return self._blocks_handler()

    def _is_inspected(self) -> bool:
        return self._blocks_handler() or self._threads.include_current()

    def _blocks_handler(self) -> bool:
        return threading.get_ident() == self._thread
