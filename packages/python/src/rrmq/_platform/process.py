"""Protects workers from what an application can do to its process: forking it and patching its threads."""

import os
import selectors
import socket
import sys
import threading
import traceback
from contextlib import AbstractContextManager, suppress
from typing import NoReturn


def has_green_sockets() -> bool:
    """Returns whether gevent or eventlet has patched the process, so that I/O switches between greenlets."""
    return socket.socket.__module__.startswith(("gevent", "eventlet"))


def has_green_threads() -> bool:
    """Returns whether gevent runs each new thread as a greenlet, which cannot have its own event loop."""
    monkey = sys.modules.get("gevent.monkey")
    return bool(monkey and monkey.is_module_patched("threading"))


def has_native_threads() -> bool:
    """Returns whether neither gevent nor eventlet has patched the threads."""
    eventlet = sys.modules.get("eventlet.patcher")
    return not (has_green_threads() or (eventlet and eventlet.is_monkey_patched("thread")))


# The SDK chooses its queues when it is imported.
HAD_NATIVE_THREADS = has_native_threads()


def can_start_loop() -> bool:
    """Returns whether an event loop can run in a new thread. Green sockets alone do not prevent that."""
    return has_native_threads() and not _has_green_selector()


def _has_green_selector() -> bool:
    """Returns whether the default selector is gevent's, which works only in the thread that creates it."""
    return selectors.DefaultSelector.__module__.startswith("gevent")


def require_real_threads() -> None:
    if has_green_threads() or _has_green_selector():
        raise RuntimeError(
            "A worker cannot run in a process that gevent has patched, because a busy handler would keep it "
            "from extending its leases. Run the worker in a separate process, for example with rrmq-worker."
        )
    if HAD_NATIVE_THREADS and not has_native_threads():
        raise RuntimeError(
            "A worker cannot run, because eventlet patched the process after rrmq was imported. "
            "Call eventlet.monkey_patch() before any other import."
        )


def refuse_main_import() -> None:
    """Raises if a call that blocks would keep a new process of `multiprocessing` from ever starting."""
    multiprocessing = sys.modules.get("multiprocessing")
    # Python sets this attribute while it imports the main script, and has no public equivalent.
    is_importing = multiprocessing and getattr(multiprocessing.current_process(), "_inheriting", False)
    if is_importing and threading.current_thread() is threading.main_thread():
        raise RuntimeError(
            "A worker cannot run while multiprocessing imports the main script in a new process. "
            'Move the code that starts your workers under `if __name__ == "__main__":`.'
        )


def exit_now(code: int) -> NoReturn:
    """Ends the process without waiting for its threads or running its exit hooks."""
    for stream in (sys.stdout, sys.stderr):
        with suppress(Exception):
            stream.flush()
    os._exit(code)


class _ForkGuard:
    """It surrounds every handler, where a generator would cost a measurable share of a short job."""

    def __enter__(self) -> None:
        self._pid = os.getpid()

    def __exit__(self, kind: object, error: BaseException | None, trace: object) -> None:
        if os.getpid() == self._pid:
            return
        if error is None:
            exit_now(0)
        if isinstance(error, SystemExit) and isinstance(error.code, int | None):
            exit_now(error.code or 0)
        traceback.print_exception(error)
        exit_now(1)


def ending_forks() -> AbstractContextManager[None]:
    """Ends a forked child that leaves the block, because only its parent can continue the job."""
    return _ForkGuard()
