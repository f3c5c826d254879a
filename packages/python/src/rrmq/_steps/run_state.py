"""Defines the states of one run of a handler. Every state can lead to `ENDED`.

- `ACTIVE` -> `IDLE` when the handler only waits, or `DRAINING` when its outcome is decided
- `IDLE` -> `ACTIVE` with a slot, `SUSPENDING` after the idle period, or `DRAINING`
- `SUSPENDING` -> `SUSPENDED`, or `IDLE` if the cluster refuses
- `SUSPENDED` -> `RESUMING` when the handler continues or needs its lease
- `RESUMING` -> `IDLE` with a new lease
"""

from enum import Enum, auto


class RunState(Enum):
    ACTIVE = auto()  # The run has a lease and a slot.
    IDLE = auto()  # The run has a lease, and its handler waits without a slot.
    SUSPENDING = auto()
    SUSPENDED = auto()  # The run has no lease, but its handler is still alive.
    RESUMING = auto()
    DRAINING = auto()  # No function starts, and the finished work is being recorded.
    ENDED = auto()
