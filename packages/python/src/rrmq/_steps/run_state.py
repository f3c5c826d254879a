"""Defines the states of one run of a handler."""

from enum import Enum, auto


class RunState(Enum):
    ACTIVE = auto()  # The run has a lease and a slot.
    IDLE = auto()  # The run has a lease, and its handler waits without a slot.
    SUSPENDING = auto()
    SUSPENDED = auto()  # The run has no lease, but its handler is still alive.
    RESUMING = auto()
    DRAINING = auto()  # No function starts, and the finished work is being recorded.
    ENDED = auto()
