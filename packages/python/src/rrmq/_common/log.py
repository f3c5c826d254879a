"""The logger of the SDK, which applications configure by its name, and a guard for their instrumentation."""

import logging
import traceback
from asyncio import CancelledError
from collections.abc import Iterator
from contextlib import contextmanager, suppress


def get_logger(name: str) -> logging.Logger:
    """Returns a logger whose callers are safe from a filter or a handler that raises."""
    logger = logging.getLogger(name)

    def handle(record: logging.LogRecord) -> None:
        try:
            type(logger).handle(logger, record)
        except Exception:
            # This prints the record and the exception to standard error.
            logging.Handler().handleError(record)

    vars(logger)["handle"] = handle
    return logger


log = get_logger("rrmq")


@contextmanager
def guarding(subject: str) -> Iterator[None]:
    """Logs an exception of the application's instrumentation, which must not affect a job or a worker."""
    try:
        yield
    except (Exception, SystemExit, CancelledError) as error:
        log_safely(f"{subject} raised an exception, which the SDK ignores.", error)


def log_safely(text: str, error: BaseException) -> None:
    """Logs an exception, even if it came from the application's factory of log records."""
    try:
        log.error(text, exc_info=error)
    except BaseException:
        with suppress(Exception):
            traceback.print_exception(error)
