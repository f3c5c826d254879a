"""Asks for the approval of a tool call, and waits for the signal that answers it."""

import json
import secrets
from typing import Any

from pydantic import ConfigDict, StrictBool, StrictStr, with_config
from pydantic_ai import ToolCallPart, ToolDenied
from typing_extensions import NotRequired, TypedDict

from ._run import ONCE, Run

DESCRIPTION_BYTES_MAX = 16_384


@with_config(ConfigDict(extra="forbid"))
class _Answer(TypedDict):
    approved: StrictBool
    reason: NotRequired[StrictStr]


def _fits(description: dict[str, Any]) -> bool:
    try:
        text = json.dumps(description, ensure_ascii=False, allow_nan=False, separators=(",", ":"))
        return len(text.encode()) <= DESCRIPTION_BYTES_MAX
    except ValueError:
        return False


async def _create_token() -> str:
    return secrets.token_hex(16)


async def ask(run: Run, call: ToolCallPart) -> bool | ToolDenied:
    arguments = call.args_as_dict()

    async def read_arguments() -> object:
        return arguments

    # A job keeps a signal that arrives early, so a predictable name could approve a call unseen.
    token = await run.run_step(run.name_step("ask"), ONCE, _create_token)
    subject = {"tool": call.tool_name, "toolCallId": call.tool_call_id}
    description = {**subject, "input": arguments}
    if not _fits(description):
        # A shortened input could hide the part that matters.
        step = run.name_step("input")
        await run.run_step(step, ONCE, read_arguments)
        description = {**subject, "inputStep": step}
    schema = StrictBool | _Answer
    answer: bool | _Answer = await run.job.wait_for_signal(
        f"approval-{token}", schema=schema, description=description
    )
    if isinstance(answer, bool):
        return answer
    return answer["approved"] or (ToolDenied(answer["reason"]) if answer.get("reason") else False)
