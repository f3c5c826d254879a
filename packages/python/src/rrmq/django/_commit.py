"""Publishes a message when a database transaction commits, after checking that it will be accepted."""

import json
import math
from collections.abc import Callable, Sequence
from functools import lru_cache, partial
from time import monotonic
from weakref import WeakKeyDictionary

from django.db import DEFAULT_DB_ALIAS, connections, transaction
from django.db.backends.base.base import BaseDatabaseWrapper
from typing_extensions import Never, Unpack

from .._admin.topics import fetch_topic
from .._common.call_shapes import NO_BODY, refuse_extra
from .._common.log import log
from .._errors import RrmqError
from .._messages.codec import Body, MessageOptions, Result, with_field
from .._messages.validation import check_message, check_size
from .._platform.network import LimitReached, run_blocking
from .._sync import Topic
from .._transport.transport import Transport, api_path

# The transaction may hold locks, so the check of a topic is short and rare.
CHECK_SECONDS = 1
RECHECK_SECONDS = 60

# For each client and topic: when to check it again, and the size of the largest body that it accepts.
_checked: WeakKeyDictionary[Transport, dict[str, tuple[float, float]]] = WeakKeyDictionary()


def list_transactions() -> list[BaseDatabaseWrapper]:
    """Returns the connections that are in an atomic block."""
    return [each for each in connections.all(initialized_only=True) if each.in_atomic_block]


def will_commit(connection: BaseDatabaseWrapper) -> bool:
    """Returns whether a commit is still to come. The transaction of a `TestCase` is always rolled back."""
    blocks = connection.atomic_blocks
    return bool(blocks) and not any(getattr(each, "_from_testcase", False) for each in blocks)


def check_database(alias: object) -> None:
    if not isinstance(alias, str) or alias not in connections:
        raise ValueError(f"Expected the alias of a database in DATABASES, but got {alias!r}.")


def select_databases(task: str, named: str | None, transactions: list[BaseDatabaseWrapper]) -> list[str]:
    """Returns the databases whose commits a task must wait for. By default, its rows may be in any."""
    if named is not None:
        check_database(named)
        return [named]
    committing = [each.alias for each in transactions if will_commit(each)]
    if len(committing) > 1:
        _warn_once(
            f"The task {task} waits for the transactions on the databases {committing}, and is dropped if "
            "any of them rolls back. To wait for one database, set the backend's option DATABASE, "
            "or call enqueue_on_commit_of(alias, task, ...)."
        )
    if committing:
        return committing
    active = [each.alias for each in transactions]
    # In a `TestCase`, `captureOnCommitCallbacks` watches one database.
    return [active[0] if active and DEFAULT_DB_ALIAS not in active else DEFAULT_DB_ALIAS]


def warn_of_manual_transactions(task: str, named: str | None) -> None:
    for each in connections.all(initialized_only=True):
        if named in (None, each.alias) and each.connection is not None and not each.autocommit:
            _warn_once(
                f"The task {task} is enqueued at once, because Django does not report commits while "
                f"autocommit is off on the database {each.alias!r}. Use transaction.atomic() instead."
            )


# An import can enqueue a task for each of its rows.
@lru_cache(maxsize=1024)
def _warn_once(text: str) -> None:
    log.warning("%s", text)


def publish_or_log(publish: Callable[[], object]) -> None:
    """Logs the error `duplicate-of-dead-letter` of a publish that has waited for a commit.

    After an exception, Django would drop the later messages of the committed transaction.
    """
    try:
        publish()
    except RrmqError as error:
        if error.code != "duplicate-of-dead-letter":
            raise
        log.error("A message was not published after its transaction had committed. %s", error)


def _isolate_dead_duplicate(
    databases: Sequence[str | None], publish: Callable[[], object]
) -> Callable[[], object]:
    is_deferred = any(transaction.get_connection(each).in_atomic_block for each in databases)
    # Django's log of a failed robust hook needs a `__qualname__`, which a `partial` lacks.
    return (lambda: publish_or_log(publish)) if is_deferred else publish


def on_commits(databases: Sequence[str], callback: Callable[[], object]) -> None:
    """Calls `callback` after the last commit, and never if one of the databases rolls back."""
    pending = set(databases)
    publish = _isolate_dead_duplicate(databases, callback)

    def note_commit(alias: str) -> None:
        pending.discard(alias)
        if not pending:
            publish()

    for alias in databases:
        transaction.on_commit(partial(note_commit, alias), alias)


def skip_cost_check(message: bytes) -> bytes:
    """Keeps the cluster from refusing a message for its cost, because its transaction will have committed."""
    has_cost = b'"cost":' in message and "cost" in json.loads(message)
    return with_field(message, b"checkCost", b"false") if has_cost else message


def check_topic(topic: Topic[Body, Result], size: int) -> None:
    """Raises `RrmqError` if the topic is missing, forbidden or too small for a body. It ignores an outage."""
    checked = _checked.setdefault(topic._sender, {})
    recheck_at, bytes_max = checked.get(topic.name, (0, 0))
    # Only a new response refuses a message, because an operator may have raised the limit.
    if monotonic() < recheck_at and size <= bytes_max:
        return
    bytes_max = math.inf
    try:
        bytes_max = run_blocking(topic._sender.limit(CHECK_SECONDS, partial(_fetch_size_limit, topic.name)))
    except LimitReached:
        pass
    except RrmqError as error:
        if not error.retryable:
            raise
    checked[topic.name] = (monotonic() + RECHECK_SECONDS, bytes_max)
    check_size(size, bytes_max)


async def _fetch_size_limit(name: str, sender: Transport) -> float:
    limits = (await fetch_topic(sender, name)).settings["limits"]
    # Any scope lets a token read the topic.
    if sender.token:
        scopes, needed = (await sender.get(api_path("caller")))["scopes"], f"publish:{name}"
        prefixes = tuple(each[:-1] for each in scopes if each.endswith("*"))
        if not ("admin" in scopes or needed in scopes or needed.startswith(prefixes)):
            raise RrmqError(f'The token needs the scope "{needed}".', "forbidden")
    return float(min(limits.get("maxMessageBytes") or math.inf, limits.get("maxBytes") or math.inf))


def publish_on_commit(
    topic: Topic[Body, Result],
    body: Body = NO_BODY,
    *extra: Never,
    using: str | None = None,
    robust: bool = False,
    **options: Unpack[MessageOptions],
) -> None:
    """Validates and encodes a message now, and publishes it after the current transaction commits.

    `using` and `robust` have the same meaning as in Django's `transaction.on_commit`. Unless `robust` is set,
    the call raises before the commit if the topic does not exist. If a dead letter has the message's
    `dedup_id`, the error is logged after the commit, and the transaction's other messages are published.
    """
    refuse_extra(extra, 'publish_on_commit(topic, data, name="welcome")')
    if not isinstance(topic, Topic):
        raise TypeError(f"Expected a topic from get_client().topic(name), but got {type(topic).__name__}.")
    message = topic._codec.encode(body, options)
    size = check_message(message)
    active = [each.alias for each in list_transactions()]
    if using is None and active and DEFAULT_DB_ALIAS not in active:
        raise transaction.TransactionManagementError(
            f'The open transaction is not on the default database. Pass using="{active[0]}" to wait for it.'
        )
    # With `robust`, the caller prefers the commit to the message.
    if will_commit(transaction.get_connection(using)) and not robust:
        check_topic(topic, size)

    publish = _isolate_dead_duplicate([using], lambda: topic._send([skip_cost_check(message)]))
    transaction.on_commit(publish, using, robust)
