"""Works between native threads even if gevent has patched the `queue` module, as `import grequests` does.

A thread that waits for a patched queue fails with `LoopExit`, and so does an idle `ThreadPoolExecutor`.
"""

import threading
from collections.abc import Callable
from concurrent.futures import Future
from contextlib import suppress
from queue import SimpleQueue as SimpleQueue
from typing import TypeVar

from .process import HAD_NATIVE_THREADS

# A green thread that waits for the native queue would block all other green threads.
if HAD_NATIVE_THREADS:
    with suppress(ImportError):  # Only CPython is sure to have the native module.
        from _queue import SimpleQueue as SimpleQueue

T = TypeVar("T")


def call_in_new_thread(function: Callable[[], T]) -> Future[T]:
    outcome: Future[T] = Future()
    outcome.set_running_or_notify_cancel()

    def run() -> None:
        try:
            outcome.set_result(function())
        except BaseException as error:
            outcome.set_exception(error)

    threading.Thread(target=run).start()
    return outcome
