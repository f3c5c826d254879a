"""Points the clients of declared tasks at another server."""

from collections.abc import Iterator
from contextlib import ExitStack, contextmanager
from typing import Any

from .._consuming.shutdown import blocking_for, stop_all
from .._platform.loop import block_on
from .._platform.network import run_blocking
from .._tasks.task import AnyTask, declaration_listeners, interceptors, live_tasks
from .._transport.transport import Transport
from .._transport.write_guard import allowing_writes

# A task that never ends must not hang the test run.
STOP_SECONDS = 5


@contextmanager
def _replacing(transport: Transport, replacement: Transport) -> Iterator[None]:
    """Changes a transport in place, because a client's topics and helpers all refer to it."""
    original = vars(transport).copy()
    # Later tests in the block need the client, so closing it only closes its idle connections.
    vars(transport).update(vars(replacement), close=replacement.network.close)
    try:
        yield
    finally:
        del vars(transport)["close"]
        vars(transport).update(original)


@contextmanager
def _redirecting(topic: Any, url: str) -> Iterator[None]:
    # The application's token and certificates are for its own cluster.
    transport = Transport(url, {})
    sender = transport.to_blocking()
    earlier = set(topic._workers)
    # An asyncio client uses one transport for both purposes, so the second replacement must win.
    with _replacing(topic._sender, sender), _replacing(topic._transport, transport):
        try:
            yield
        finally:
            # A worker that outlived the test would take the jobs of the application's own cluster.
            consumers = [each._consumer for each in set(topic._workers) - earlier]
            for consumer in consumers:
                consumer.stop(STOP_SECONDS)
            with blocking_for(consumers):
                block_on(stop_all(consumers))
            block_on(transport.close())
            run_blocking(sender.close())


@contextmanager
def redirect_tasks(url: str) -> Iterator[None]:
    """Makes each client that has a task use the server at `url`, also if the task is declared in the block.

    This affects all requests of those clients, and suspends an enclosing `eager` or `capture`. Start their
    workers inside the block, which stops them at its end. A client stays usable if the application closes it.
    """
    redirected: set[Transport] = set()
    with allowing_writes(url), ExitStack() as stack:

        def redirect(task: AnyTask) -> None:
            if task._topic._transport not in redirected:
                redirected.add(task._topic._transport)
                stack.enter_context(_redirecting(task._topic, url))

        interceptors.append(None)
        stack.callback(interceptors.pop)
        declaration_listeners.append(redirect)
        stack.callback(declaration_listeners.remove, redirect)
        for task in list(live_tasks):
            redirect(task)
        yield
