"""Tests failure reasons with the table that the TypeScript SDK also uses."""

import json
from pathlib import Path
from typing import Any

import pytest

from rrmq import Reject
from rrmq._common.contract import FAILURE_REASON_BYTES_MAX
from rrmq._handlers.failures import describe

SHARED = json.loads((Path(__file__).parents[3] / "test/failure-reasons.json").read_text())


class Error(Exception):
    pass


def chain(errors: list[dict[str, Any]]) -> Exception:
    fields, *causes = errors
    error = Reject(fields["message"]) if fields.get("isReject") else Error(fields["message"])
    vars(error).update(fields)
    error.__cause__ = chain(causes) if causes else None
    return error


@pytest.mark.parametrize("row", SHARED, ids=[row["title"] for row in SHARED])
def test_a_reason_starts_with_the_codes_and_causes(row: dict[str, Any]) -> None:
    assert describe(chain(row["errors"])) == row["reason"]


def test_long_messages_do_not_push_out_a_code() -> None:
    reason = describe(chain([{"message": "é" * 10_000, "code": code} for code in range(6)]))
    assert all(f"[code: {code}]" in reason for code in range(6))
    assert len(reason.encode()) <= FAILURE_REASON_BYTES_MAX
