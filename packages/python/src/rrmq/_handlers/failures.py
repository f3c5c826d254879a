"""Describes exceptions for the failure reason of a job."""

import os
import re
import traceback
from contextlib import suppress

from .._common.contract import FAILURE_REASON_BYTES_MAX
from .._common.log import log_safely
from .._common.retry_on import RetryOn
from .._errors import Reject, RetryLater, RrmqError, Snooze
from .._messages.codec import encode

# These sizes keep a reason within 4 KiB and the error of a step within 8 KiB.
SUMMARY_BYTES_MAX = 1000
STACK_BYTES_MAX = 3000
CAUSE_BYTES_MAX = 300

# These limits are the same as in the TypeScript SDK.
ERRORS_MAX = 6
CODE_CHARS_MAX = 100
TITLE_START_CHARS = 100

# PostgreSQL drivers call their code `sqlstate` or `pgcode`.
CODE_NAMES = ("code", "sqlstate", "pgcode")

# The delay of a job that needs a higher cluster version.
OUTDATED_SECONDS = 5.0

_SDK_FOLDER = os.path.dirname(os.path.dirname(__file__)) + os.sep


class Outdated(Snooze):
    """Stands for the error `member-outdated`, which is not the job's fault and never counts as a failure."""

    def __init__(self, reason: str) -> None:
        super().__init__(OUTDATED_SECONDS)
        self.reason = reason


def shorten(text: str, bytes_max: int) -> str:
    text = text[:bytes_max].encode(errors="replace").decode()
    while len(encode(text)) > bytes_max:
        text = text[: len(text) * 9 // 10]
    return text


def summarize(error: BaseException) -> str:
    try:
        return shorten(str(error), SUMMARY_BYTES_MAX)
    except Exception:
        return type(error).__name__


def format_stack(error: BaseException, bytes_max: int = STACK_BYTES_MAX) -> str:
    described = traceback.TracebackException.from_exception(error, compact=True)
    # The cluster keeps only the start of an earlier attempt's reason, which the SDK's frames would fill.
    frames = described.stack
    last = max((at for at, each in enumerate(frames) if not each.filename.startswith(_SDK_FOLDER)), default=0)
    frames[:last] = [each for each in frames[:last] if not each.filename.startswith(_SDK_FOLDER)]
    # The innermost frames come last, so the end of a long traceback is kept.
    return shorten("".join(described.format())[::-1], bytes_max)[::-1]


def _read_code(error: BaseException) -> str:
    for name in CODE_NAMES:
        with suppress(Exception):
            value = getattr(error, name)
            is_code = isinstance(value, str | int) and not isinstance(value, bool)
            if is_code and re.fullmatch(rf"[^\r\n]{{1,{CODE_CHARS_MAX}}}", str(value)):
                return shorten(str(value), CODE_CHARS_MAX + 2)
    return ""


def _with_code(title: str, error: BaseException) -> str:
    """Adds an exception's code to the first line of its title."""
    code = _read_code(error)
    line = re.split(r"[\r\n]", title)[0]
    # A number in a message could be anything, so a numeric code is always added.
    if not code or (code[0].isalpha() and code in re.split(r"[^\w-]", line[:TITLE_START_CHARS])):
        return title
    return f"{line.rstrip()} [code: {code}]{title[len(line) :]}"


def list_causes(error: BaseException, errors_max: int = ERRORS_MAX) -> list[BaseException]:
    """Returns an exception's explicit causes and the members of any exception group, each once."""
    found = [error]
    for each in found:
        members = getattr(each, "exceptions", None)
        for cause in (each.__cause__, *(members if isinstance(members, tuple) else ())):
            is_new = all(cause is not other for other in found)
            if isinstance(cause, BaseException) and is_new and len(found) < errors_max:
                found.append(cause)
    return found[1:]


def describe(error: BaseException) -> str:
    """Returns a failure reason. The causes precede the traceback, because a long traceback loses them."""
    is_expected = isinstance(error, Reject | RetryLater)
    name = "" if is_expected else f"{type(error).__name__}: "
    text = _with_code(name + summarize(error), error)
    for cause in list_causes(error):
        title = shorten(f"{type(cause).__name__}: {summarize(cause)}", CAUSE_BYTES_MAX)
        text += f"\nCaused by: {_with_code(title, cause)}"
    traced = error.__cause__ if is_expected else error
    if traced is None:
        return text
    left_bytes = max(FAILURE_REASON_BYTES_MAX - len(encode(text)), CAUSE_BYTES_MAX)
    return f"{text}\n{format_stack(traced, min(left_bytes, STACK_BYTES_MAX))}"


def flatten(error: BaseException) -> list[BaseException]:
    """Returns an exception and, if it is an exception group, all of its members."""
    members = getattr(error, "exceptions", None)
    if not isinstance(members, tuple):
        return [error]
    return [error, *(each for member in members for each in flatten(member))]


def find_decider(error: BaseException) -> BaseException:
    """Returns the exception that decides a job, which a task group may have wrapped."""
    for each in flatten(error):
        if isinstance(each, Snooze | Reject | RetryLater):
            return each
    for each in (error, *list_causes(error)):
        if isinstance(each, RrmqError) and each.code == "member-outdated":
            return Outdated(str(each))
    return error


def is_rejection(error: BaseException, retry_on: RetryOn | None, *, is_probe: bool = False) -> bool:
    """Returns whether a failure is final, however many attempts are left.

    A predicate that raises is logged, unless `is_probe` says that the failure has not happened.
    """
    if isinstance(error, Reject | RetryLater) or retry_on is None:
        return isinstance(error, Reject)
    if isinstance(retry_on, tuple):
        return not any(isinstance(each, retry_on) for each in flatten(error))
    try:
        return not any(retry_on(each) for each in flatten(error) if len(flatten(each)) == 1)
    except Exception as raised:
        if not is_probe:
            log_safely("retry_on raised an exception, so the failure counts as worth retrying.", raised)
        return False
