"""The reason for a failure, split into a part for users and a part for developers."""

import re
from dataclasses import dataclass

from .json import Json

_STACK_START = re.compile(r"\n(?=Caused by: |Traceback \(|  \+ Exception Group |  File \"|    at )")


@dataclass(frozen=True)
class FailureDetails:
    """The reason for a failure, split into a message and a stack trace."""

    message: str
    """The part that you can show to a user. It has no stack frames, causes or source paths."""
    stack: str | None = None
    """The rest of the reason. Lists and the failures of children omit it."""


def read_details(fields: Json | None, reason: str) -> FailureDetails:
    """Returns the details that a node has sent. The test helpers and older records have only the `reason`."""
    if fields and "message" in fields:
        return FailureDetails(fields["message"], fields.get("stack"))
    return FailureDetails(*_STACK_START.split(reason.strip(), maxsplit=1))
