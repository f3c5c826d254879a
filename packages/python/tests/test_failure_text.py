"""A stored failure keeps its frames and its first error, however long its messages are."""

import pickle
import sys
from collections.abc import Callable

import pytest

import rrmq
from rrmq._handlers.failures import describe
from rrmq._handlers.step_errors import dump_error, load_error
from rrmq._messages.codec import encode

MESSAGES = ["short", "x" * 9000, 'é"\n\x00' * 3000]


def capture(function: Callable[[], object]) -> Exception:
    with pytest.raises(Exception) as raised:
        function()
    return raised.value


def upload(message: str, depth: int = 0) -> None:
    if depth == 0:
        raise ValueError(f"First {message}")
    (lambda: upload(message, depth - 1))()


def clean_up(message: str, count: int) -> None:
    try:
        clean_up(message, count - 1) if count > 1 else upload(message)
    finally:
        raise OSError(f"Cleanup {count} {message}")


def wrap(message: str, count: int) -> None:
    try:
        wrap(message, count - 1) if count > 1 else upload(message)
    except Exception as error:
        raise RuntimeError(message) from error


def group(message: str) -> None:
    if sys.version_info < (3, 11):
        pytest.skip("Exception groups need Python 3.11.")
    else:
        raise ExceptionGroup(message, [capture(lambda: upload(message)) for _ in range(20)])  # noqa: F821


def annotate(message: str) -> None:
    error = capture(lambda: upload("short"))
    vars(error)["__notes__"] = [message]
    raise error


def reject(message: str) -> None:
    try:
        upload(message)
    except ValueError:
        raise rrmq.Reject(message)  # noqa: B904


CASES: dict[str, tuple[Callable[[str], object], list[str]]] = {
    "one error": (upload, []),
    "a deep stack": (lambda message: upload(message, 200), ["in capture"]),
    "a cleanup": (lambda message: clean_up(message, 1), ["in clean_up", "OSError: Cleanup 1"]),
    "many cleanups": (lambda message: clean_up(message, 40), ["in clean_up", "OSError: Cleanup 40"]),
    "many causes": (lambda message: wrap(message, 10), ["in wrap"]),
    "a group": (group, ["in group"]),
    "a note": (annotate, ["in annotate"]),
    "a rejection": (reject, ["in reject"]),
}


@pytest.mark.parametrize("message", MESSAGES, ids=["short", "long", "escaped"])
@pytest.mark.parametrize("case", CASES)
def test_a_failure_keeps_its_frames_and_its_first_error(case: str, message: str) -> None:
    function, parts = CASES[case]
    error = capture(lambda: function(message))
    reason, recorded = describe(error), dump_error(error)
    assert len(reason.encode()) <= 4096
    assert len(encode(recorded)) <= 8192
    for text in (reason, recorded["stack"]):
        assert [each for each in ("in upload", "ValueError: First", *parts) if each not in text] == []


def test_a_suppressed_context_is_left_out() -> None:
    error = capture(lambda: reject("short"))
    error.__suppress_context__ = True
    assert describe(error) == "short"
    assert load_error(dump_error(error)).__context__ is None


def test_a_restored_exception_has_the_first_error_as_its_context() -> None:
    restored = load_error(dump_error(capture(lambda: clean_up("short", 3))))
    assert (repr(restored.__context__), restored.__cause__) == ("ValueError('First short')", None)


def test_job_failed_keeps_its_failure_in_a_pickle_and_in_a_step() -> None:
    error = rrmq.JobFailed("orders", "1-1", "The reason", {"message": "The message", "stack": "The stack"})
    for copy in (pickle.loads(pickle.dumps(error)), load_error(dump_error(error))):
        assert isinstance(copy, rrmq.JobFailed)
        assert copy.failure == rrmq.FailureDetails("The message", "The stack")
