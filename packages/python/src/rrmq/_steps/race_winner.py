"""The recorded form of the winner of a race, which both SDKs share."""

from typing import NamedTuple

from .._common.json import Json
from .._handlers.step_errors import dump_error
from .journal import WINNER, Step


class Winner(NamedTuple):
    key: str
    # Whether the winner was recorded while calls were missing, so that the job may have passed the race while
    # it was a native one. Its step does not wait for its turn, because other results could then win an
    # enclosing race. The result of any other successful race is only the key.
    late: bool


def read_winner(step: Step) -> Winner | None:
    if step.phase == "caught" and (failed := step.failed_winner):
        return Winner(failed["key"], failed["late"])
    result = step.read_result() if step.phase == "completed" else None
    if isinstance(result, dict) and result.get("late") is True:
        return Winner(str(result.get("key")), late=True)
    return None if result is None else Winner(str(result), late=False)


def dump_race_error(raised: BaseException, winner: Winner) -> Json:
    """Returns the error of a race's step. It omits the stack trace to leave room for the key."""
    error = dump_error(raised)
    del error["stack"]
    error["data"][WINNER] = winner._asdict()
    return error
