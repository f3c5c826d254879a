"""The errors of a Django result, as they are read from a failure reason."""

import builtins
from datetime import datetime, timezone

import pytest

pytest.importorskip("django.tasks")

import rrmq
from rrmq.django.tasks._results import describe_attempt, parse_failure


@pytest.mark.parametrize("second", [rrmq.Reject, OSError])
def test_a_traceback_keeps_a_group_that_was_the_first_error(second: type[Exception]) -> None:
    group = vars(builtins)["ExceptionGroup"]  # The type checker assumes Python 3.10, which lacks it.
    with pytest.raises(second) as raised:
        try:
            raise group("Some uploads failed", [KeyError(6 * 7)])
        except Exception:
            raise second("Giving up")  # noqa: B904
    _, error = parse_failure(describe_attempt("worker", datetime.now(timezone.utc), raised.value))
    assert "| KeyError: 42\n" in error.traceback
    assert f'\n  |   File "{__file__}", line ' in error.traceback
    assert error.traceback.endswith("Giving up\n")


@pytest.mark.parametrize("is_group", [True, False])
def test_a_traceback_keeps_a_cause_that_was_never_raised(is_group: bool) -> None:
    member = KeyError(6 * 7)
    cause = vars(builtins)["ExceptionGroup"]("All", [member]) if is_group else member
    with pytest.raises(OSError) as raised:
        raise OSError("Giving up") from cause
    _, error = parse_failure(describe_attempt("worker", datetime.now(timezone.utc), raised.value))
    assert "KeyError: 42\n" in error.traceback
    assert error.traceback.endswith("Giving up\n")
