"""Reacts to SIGTERM and SIGINT without taking them from the application or passing them on to a fork."""

import asyncio
import os
import signal
import threading
from collections.abc import Iterator, Sequence
from contextlib import contextmanager
from dataclasses import dataclass
from types import FrameType
from typing import Any, Protocol

SIGNALS = (signal.SIGTERM, signal.SIGINT)


class Stoppable(Protocol):
    def stop(self, timeout: float | None = None) -> None: ...


@dataclass(eq=False)
class _Listener:
    """One use of `stop_on_signals`. Concurrent uses form a chain that ends at the application's handler."""

    targets: Sequence[Stoppable]
    previous: dict[int, Any]
    is_signalled: bool = False

    def __call__(self, number: int, frame: FrameType | None) -> None:
        if self in _active:
            timeout, self.is_signalled = 0 if self.is_signalled else None, True
            for target in self.targets:
                target.stop(timeout)
        elif _restore(number):
            # The application had saved this handler, and put it back after the workers had stopped.
            return signal.raise_signal(number)
        previous = _skip_ended(self.previous[number], number)
        if callable(previous) and not _is_default(previous):
            previous(number, frame)


_active: list[_Listener] = []
_forking = threading.local()


def _is_default(handler: object) -> bool:
    """Returns whether a handler is Python's own, which `asyncio.run` replaces since Python 3.11."""
    owner = getattr(getattr(handler, "func", None), "__self__", None)
    return handler is signal.default_int_handler or isinstance(owner, getattr(asyncio, "Runner", ()))


def _skip_ended(handler: Any, number: int) -> Any:
    while isinstance(handler, _Listener) and handler not in _active:
        handler = handler.previous[number]
    return handler


def _restore(number: int) -> bool:
    """Removes the listeners that have ended. A handler that the application has set since then stays."""
    current = signal.getsignal(number)
    original = _skip_ended(current, number)
    if original is not current:
        signal.signal(number, original)
    return original is not current


@contextmanager
def stop_on_signals(targets: Sequence[Stoppable]) -> Iterator[None]:
    """Handles the signals if this is the main thread. A second signal stops the targets without waiting."""
    if threading.current_thread() is not threading.main_thread():
        yield
        return
    listener = _Listener(targets, {number: signal.getsignal(number) for number in SIGNALS})
    _active.append(listener)
    for number, previous in listener.previous.items():
        # `None` stands for a handler in C, which Python can neither call nor restore.
        if previous not in (signal.SIG_IGN, None):
            signal.signal(number, listener)
    try:
        yield
    finally:
        if listener in _active:
            _active.remove(listener)
        for number in SIGNALS:
            _restore(number)


def _before_fork() -> None:
    # Python drops a handled signal that reaches a child during the fork, so the signal is held back.
    _forking.mask = signal.pthread_sigmask(signal.SIG_BLOCK, SIGNALS) if _active else None


def _after_fork() -> None:
    if (mask := getattr(_forking, "mask", None)) is not None:
        signal.pthread_sigmask(signal.SIG_SETMASK, mask)


def _after_fork_in_child() -> None:
    _active.clear()
    for number in SIGNALS:
        _restore(number)
    _after_fork()


if hasattr(os, "register_at_fork"):
    os.register_at_fork(before=_before_fork, after_in_parent=_after_fork, after_in_child=_after_fork_in_child)
