"""Validates the cost of a job, which is an amount for each unit of a rate."""

import re
from collections.abc import Mapping

from .._common.contract import COST_MAX, RATES_MAX, UNIT_LENGTH_MAX

Cost = Mapping[str, int]

COST_RULE = (
    f'a dict from up to {RATES_MAX} units to whole numbers from 0 to {COST_MAX}, such as {{"tokens": 712}}. '
    f"A unit has 1 to {UNIT_LENGTH_MAX} lowercase letters, digits, hyphens or underscores, "
    "starting with a letter"
)


def _is_unit(unit: object) -> bool:
    return (
        isinstance(unit, str)
        and len(unit) <= UNIT_LENGTH_MAX
        and bool(re.fullmatch("[a-z][a-z0-9_-]*", unit))
    )


def _is_amount(amount: object) -> bool:
    if isinstance(amount, bool) or not isinstance(amount, int | float):
        return False
    return 0 <= amount <= COST_MAX and amount == int(amount)


def to_cost(cost: object) -> dict[str, int]:
    """Returns a copy of a cost. Raises `ValueError` if the cluster would refuse it."""
    if (
        isinstance(cost, Mapping)
        and len(cost) <= RATES_MAX
        and all(_is_unit(unit) and _is_amount(amount) for unit, amount in cost.items())
    ):
        return {unit: int(amount) for unit, amount in cost.items()}
    raise ValueError(f"The cost is {cost!r}, but it must be {COST_RULE}.")
