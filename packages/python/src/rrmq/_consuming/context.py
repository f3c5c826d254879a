"""Gives each job a copy of the context variables with which the application started its worker."""

import decimal
import sys
from contextlib import AbstractContextManager, nullcontext
from contextvars import Context, copy_context

# The name of the variables behind the thread-local state of Django.
ASGIREF_LOCAL = "asgiref.local"


def copy_for_threads() -> Context:
    """Returns the caller's context without the values that belong to the caller's thread."""
    context = Context()
    for variable, value in copy_context().items():
        # Django keeps clients that are not thread-safe there, and older asgiref releases would share them.
        if variable.name != ASGIREF_LOCAL:
            context.run(variable.set, value)
    return context


def adopt_context(context: Context) -> None:
    """Sets the variables of a context that comes from another thread of the same job."""
    for variable, value in context.items():
        variable.set(value)
    # asgiref 3.12 and later hide Django's state from another thread until this function moves it there.
    # It has no public equivalent.
    if restore := getattr(sys.modules.get("asgiref.sync"), "_restore_context", None):
        restore(context)


def isolate() -> AbstractContextManager[object]:
    """Copies the objects that libraries change in place, which copies of a context would share."""
    decimal.setcontext(decimal.getcontext().copy())
    for variable, value in copy_context().items():
        # asgiref 3.8 does not copy the dictionary before it changes it.
        if variable.name == ASGIREF_LOCAL and isinstance(value, dict):
            variable.set(value.copy())
    return getattr(sys.modules.get("sentry_sdk"), "isolation_scope", nullcontext)()
