"""The state of one agent run, and the names and policies of its steps."""

import hashlib
from collections import Counter
from collections.abc import Awaitable, Callable, Iterator
from contextlib import contextmanager
from contextvars import ContextVar
from dataclasses import dataclass, field, replace
from typing import Any

from pydantic_ai import ModelHTTPError, RunUsage
from pydantic_ai.durable_exec import is_non_retryable, model_error_retry_after, record_durable_unit
from pydantic_ai.exceptions import ModelRequestRejectedError

from rrmq import AsyncJob, RetryLater, StepContext, StepPolicy

STEP_NAME_BYTES_MAX = 128
# This bounds only a faulty header. A daily quota can ask for a wait of this length.
RETRY_AFTER_SECONDS_MAX = 86_400
# Request Timeout, Conflict and Too Many Requests are the client errors that the providers' own clients retry.
TEMPORARY_STATUSES = (408, 409, 429)


def _is_temporary(error: BaseException) -> bool:
    if isinstance(error, ModelHTTPError) and 400 <= error.status_code < 500:
        return error.status_code in TEMPORARY_STATUSES
    return not (isinstance(error, ModelRequestRejectedError) or is_non_retryable(error))


RETRIED = StepPolicy(retry_on=_is_temporary)
ONCE = StepPolicy(max_failures=1)


@dataclass(frozen=True)
class Run:
    """A run as the calling code sees it. Its copies for tool calls and steps share the collections."""

    job: AsyncJob[Any]
    prefix: str
    streams: bool
    is_delegate: bool
    """Whether a tool of another run has started this run."""
    step: StepContext | None = None
    """The step in which the calling code runs."""
    usage: RunUsage = field(default_factory=RunUsage)
    """The `ctx.usage` of the tool call in which the calling code runs."""
    name_counts: Counter[str] = field(default_factory=Counter)
    running_steps: set[StepContext] = field(default_factory=set)
    toolsets: list[Any] = field(default_factory=list)
    """The open toolsets that can be closed during a wait."""
    step_errors: list[Exception] = field(default_factory=list)

    @contextmanager
    def enter(self) -> Iterator[None]:
        token = current_run.set(self)
        try:
            yield
        finally:
            current_run.reset(token)

    def within(self, label: str) -> "Run":
        """Returns a copy that counts its steps separately, so that parallel work cannot swap two names."""
        return replace(self, prefix=f"{self.prefix}:{label}")

    def name_step(self, label: str) -> str:
        name = f"{self.prefix}:{label}"
        self.name_counts[name] += 1
        # The model chooses part of the name, so it can have any length and any characters.
        data = f"{name}#{self.name_counts[name]}".encode(errors="backslashreplace")
        if len(data) > STEP_NAME_BYTES_MAX:
            digest = b"~" + hashlib.sha256(data).hexdigest()[:16].encode()
            data = data[: STEP_NAME_BYTES_MAX - len(digest)] + digest
        return data.decode(errors="ignore")

    async def run_step(self, name: str, policy: StepPolicy, work: Callable[[], Awaitable[object]]) -> Any:
        has_run = False

        async def attempt(step: StepContext) -> object:
            nonlocal has_run
            has_run = True
            self.running_steps.add(step)
            try:
                with replace(self, prefix=name, step=step).enter():
                    return await work()
            except Exception as error:
                delay = model_error_retry_after(error, maximum=RETRY_AFTER_SECONDS_MAX)
                if delay is None or policy is ONCE or not _is_temporary(error):
                    raise
                raise RetryLater(delay, str(error)) from error
            finally:
                self.running_steps.remove(step)

        try:
            result = await self.job.with_policy(policy).step_with_context(name, attempt)
        except Exception as error:
            self.step_errors.append(error)
            raise
        record_durable_unit(executed=has_run)
        return result

    async def make_final(self, error: Exception) -> None:
        """Raises an error in a step if a retry of the job would only replay the calls that have led to it.

        The job then becomes a dead letter at once. `Reject` would hide the class that the handler catches.
        """

        async def fail() -> None:
            raise error

        # After a further step, a redrive would not repeat the step that has failed.
        is_from_step = any(each in self.step_errors for each in (error, *getattr(error, "exceptions", ())))
        if is_non_retryable(error) and not is_from_step and not self.is_delegate:
            name = self.name_step("failure")
            # With the guard, a redriven job can leave out the step once a deploy has removed the cause.
            if await self.job.guard(name):
                await self.run_step(name, ONCE, fail)


current_run: ContextVar[Run] = ContextVar("current_run")
