"""Emits an agent's events as the job's output."""

import asyncio
from collections.abc import AsyncIterable, Callable
from functools import cache
from typing import Any

from pydantic import TypeAdapter
from pydantic_ai import AgentStreamEvent, RunContext

from ._run import current_run

# An event takes about 150 bytes besides its text, so ten a second use up a job's output in 90 minutes.
JOIN_SECONDS = 0.1
# This keeps a joined event far below the size limit of an output value.
JOINED_CHARS_MAX = 16_384


@cache
def _build_adapter() -> TypeAdapter[AgentStreamEvent]:
    # The schema includes the application's classes of events, which do not exist yet at import.
    return TypeAdapter(AgentStreamEvent)


def _split_text(event: dict[str, Any]) -> tuple[str, dict[str, Any]] | None:
    """Returns the name of a delta's text field, and the event without that text."""
    for name in ("content_delta", "args_delta"):
        if event["event_kind"] == "part_delta" and isinstance(event["delta"].get(name), str):
            return name, {**event, "delta": {**event["delta"], name: ""}}
    return None


class TokenJoiner:
    """Joins consecutive deltas that differ only in their text."""

    def __init__(self, emit: Callable[[object], None]) -> None:
        self._emit = emit
        self._held: tuple[dict[str, Any], asyncio.TimerHandle] | None = None

    def add(self, event: dict[str, Any]) -> None:
        split = _split_text(event)
        if split and self._held and split == _split_text(self._held[0]):
            delta, name = self._held[0]["delta"], split[0]
            delta[name] += event["delta"][name]
            if len(delta[name]) >= JOINED_CHARS_MAX:
                self.flush()
            return
        self.flush()
        if split:
            self._held = event, asyncio.get_running_loop().call_later(JOIN_SECONDS, self.flush)
        else:
            self._emit(event)

    def flush(self) -> None:
        if self._held:
            (event, timer), self._held = self._held, None
            timer.cancel()
            self._emit(event)


def _dump(event: AgentStreamEvent) -> dict[str, Any]:
    # The section of an output event already tells the attempts of a model call apart. A resumed job
    # recognizes its stored events by their content, so they must not have the time of the current run.
    dumped: dict[str, Any] = _build_adapter().dump_python(
        event, mode="json", exclude_none=True, exclude={"origin": True, "part": {"timestamp"}}
    )
    return dumped


async def emit_events(_: RunContext[Any], events: AsyncIterable[AgentStreamEvent]) -> None:
    """Emits the events so that a reader gets each one once, however often the job resumes."""
    run = current_run.get(None)
    if run is None or not run.streams:
        return
    if run.step is None:
        # These events cannot be steps. A resumed run gets a tool's events later than the first run, or never.
        async for event in events:
            run.job.emit(_dump(event))
        return
    joiner = TokenJoiner(run.step.emit)
    try:
        async for event in events:
            joiner.add(_dump(event))
    finally:
        joiner.flush()
