"""Gives each job a copy of the context variables with which the application started its worker."""

import decimal
import sys
from contextlib import AbstractContextManager, nullcontext
from contextvars import Context, copy_context


def copy_for_threads() -> Context:
    """Returns the caller's context without the values that belong to the caller's thread."""
    context = Context()
    for variable, value in copy_context().items():
        # Django keeps clients that are not thread-safe there, and older asgiref releases would share them.
        if variable.name != "asgiref.local":
            context.run(variable.set, value)
    return context


def isolate() -> AbstractContextManager[object]:
    """Copies the objects that `decimal` and Sentry change in place, which copies of a context would share."""
    decimal.setcontext(decimal.getcontext().copy())
    return getattr(sys.modules.get("sentry_sdk"), "isolation_scope", nullcontext)()
