"""Describes exceptions for the failure reason of a job."""

import re
from contextlib import suppress

from .._common.contract import FAILURE_REASON_BYTES_MAX
from .._common.log import log_safely
from .._common.retry_on import RetryOn
from .._errors import Reject, RetryLater, RrmqError, SignalTimeout, Snooze
from .._messages.codec import encode
from .tracebacks import format_stack, shorten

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


class Outdated(Snooze):
    """Stands for the error `member-outdated`, which is not the job's fault and never counts as a failure."""

    def __init__(self, reason: str) -> None:
        super().__init__(OUTDATED_SECONDS)
        self.reason = reason


def summarize(error: BaseException) -> str:
    try:
        return shorten(str(error), SUMMARY_BYTES_MAX)
    except Exception:
        return type(error).__name__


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


def find_context(error: BaseException) -> BaseException | None:
    """Returns the exception that was being handled when this one was raised, if a traceback would show it.

    It does not count as a cause, because causes decide how a failure is retried and grouped.
    """
    return None if error.__suppress_context__ or error.__cause__ is not None else error.__context__


def describe(error: BaseException, bytes_max: int = FAILURE_REASON_BYTES_MAX) -> str:
    """Returns a failure reason. The causes precede the traceback, because a long traceback loses some."""
    is_expected = isinstance(error, Reject | RetryLater)
    name = "" if is_expected else f"{type(error).__name__}: "
    text = _with_code(name + summarize(error), error)
    for cause in list_causes(error):
        title = shorten(f"{type(cause).__name__}: {summarize(cause)}", CAUSE_BYTES_MAX)
        text += f"\nCaused by: {_with_code(title, cause)}"
    # A signal's timeout is an ordinary outcome of a wait, which is no error in the TypeScript SDK.
    has_first_error = not isinstance(find_context(error), SignalTimeout | None)
    traced = error.__cause__ if is_expected and not has_first_error else error
    if traced is None:
        return text
    left_bytes = max(bytes_max - len(encode(text)), CAUSE_BYTES_MAX)
    stack = format_stack(traced, min(left_bytes, STACK_BYTES_MAX))
    # An exception that was never raised has no frames, so its traceback would only repeat its message.
    is_repeat = traced.__traceback__ is None and 'File "' not in stack and not hasattr(traced, "__notes__")
    return text if is_repeat and find_context(traced) is None else f"{text}\n{stack}"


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
