"""Reads, pauses and purges topics, and creates those that an application needs."""

import json
from collections.abc import Collection, Iterator, Mapping, Sequence
from dataclasses import dataclass, field
from functools import partial
from typing import Any, Literal, TypedDict, overload

from typing_extensions import Never, Unpack

from .._common.call_shapes import check_options, refuse_extra
from .._common.contract import COMPLETED_MS_MAX
from .._common.durations import Duration, to_ms
from .._common.json import Json
from .._common.log import log
from .._errors import RrmqError
from .._messages.codec import Fields, encode, to_request
from .._messages.stored import State
from .._platform.loop import await_on
from .._platform.network import run_blocking
from .._publishing.producer import TopicRef, to_codec
from .._transport.transport import Transport, topic_path

ENSURE_USAGE = 'ensure("emails", max_failures=3) or ensure(["emails", "reports"])'
# The response waits this long for a purge to finish. A dead connection goes unnoticed for as long.
PURGE_SECONDS = 10
# A string is a sequence too, so `Sequence` would be ambiguous.
TopicList = list[Any] | tuple[TopicRef, ...]


@dataclass(frozen=True)
class Rate:
    """Allows `limit` deliveries per `period`, of which `burst` may come back to back.

    With a `unit`, it limits the sum of the jobs' costs instead. Every unit except "calls" needs a
    `default_cost`, which applies to a job whose cost lacks the unit.
    """

    limit: int
    period: Duration = 1
    burst: int | None = None
    unit: str | None = None
    default_cost: int | None = None


class KeyLimits(TypedDict, total=False):
    concurrency: int | Literal["unlimited"] | None
    rate: Rate | Literal["unlimited"] | None


class TopicSettings(TypedDict, total=False):
    """Settings of a new topic. `None` selects the default.

    See docs/reference/settings-and-limits.md#topic-settings for their meanings. The target of
    `dead_letter_to`, `copy_dead_to` or `rate_from` must already exist. `"unlimited"` turns an alert off.
    """

    lease: Duration | None
    max_failures: int | Literal["unlimited"] | None
    max_crashes: int | None
    backoff_initial: Duration | None
    backoff_max: Duration | None
    backoff_jitter: float | None
    dead_letter_to: TopicRef | None
    dead_letter_restart_ttl: bool | None
    dead_retention: Duration | None
    dead_retention_max_messages: int | None
    copy_dead_to: TopicRef | None
    late_acks: bool | None
    delay: Duration | None
    retention: Duration | None
    retention_max_messages: int | None
    retention_max_bytes: int | None
    ttl: Duration | None
    on_expiry: Literal["dead-letter", "discard"] | None
    dedup: Duration | None
    dedup_strict: bool | None
    max_messages: int | None
    max_bytes: int | None
    max_message_bytes: int | None
    overflow: Literal["reject", "drop-oldest", "dead-letter"] | None
    max_in_flight: int | None
    concurrency: int | None
    rate: Rate | Sequence[Rate] | None
    rate_from: TopicRef | None
    key_concurrency: int | Literal["unlimited"] | None
    key_rate: Rate | None
    key_exceptions: Mapping[str, KeyLimits] | None
    key_hold_during_calls: bool | None
    key_hold_while_waiting: bool | None
    key_by_priority: bool | None
    on_copied: Literal["keep", "remove", "remove-all"] | None
    alert_max_dead_share: float | Literal["unlimited"] | None
    alert_max_failed_share: float | Literal["unlimited"] | None
    alert_max_wait: Duration | Literal["unlimited"] | None
    alert_max_skipped: Duration | Literal["unlimited"] | None
    alert_max_unattended: Duration | Literal["unlimited"] | None
    tags: Mapping[str, str] | None


@dataclass(frozen=True)
class TopicInfo:
    name: str
    created: bool
    """False if the topic already existed."""
    settings: Mapping[str, Any]
    """The topic's current settings, with the names and units of the HTTP API."""
    stats: Mapping[str, Any] = field(default_factory=dict, compare=False)
    """The topic's job counts and other statistics, with the names of the HTTP API."""
    paused: Mapping[str, Any] = field(default_factory=dict, compare=False)
    """Whether `publishing` and `receiving` are paused, and the paused `keys` if there are any."""
    sets_max_failures: bool = field(default=True, compare=False)
    """False if `maxFailures` has its default, which is 10 for a handler and 1 for a task."""
    rate_usage: Mapping[str, Any] | None = field(default=None, compare=False)
    """How much of each limit is in use, with the names of the HTTP API, or `None` without a rate."""


class PauseFilter(TypedDict, total=False):
    """The key cannot be `None`, so that a missing value never pauses or resumes the whole topic."""

    key: str


class PurgeFilter(TypedDict, total=False):
    """A filter cannot be `None`, so that a missing value never makes a purge delete more jobs."""

    older_than: Duration


@dataclass(frozen=True)
class PurgeResult:
    purged: int
    """The number of jobs that have been deleted so far, or that a dry run would delete."""
    goes_on: bool
    """Whether the purge continues in the background, or a dry run has found too many jobs to count."""
    cascade: list[Mapping[str, Any]]
    """The effects on child jobs and dependent jobs, with the names of the HTTP API."""


def _to_limit(limit: object) -> object:
    return None if limit == "unlimited" else limit


def _to_time_limit(limit: Duration | Literal["unlimited"]) -> int | None:
    return None if limit == "unlimited" else to_ms(limit)


def _to_rate(rate: object) -> Json | None:
    if rate == "unlimited":
        return None
    if not isinstance(rate, Rate):
        raise TypeError(
            f"A rate must be given as, for example, rrmq.Rate(100, period=60), but it is {rate!r}."
        )
    optional = {"burst": rate.burst, "unit": rate.unit, "defaultCost": rate.default_cost}
    given = {name: value for name, value in optional.items() if value is not None}
    return {"limit": rate.limit, "periodMs": to_ms(rate.period), **given}


def _to_rates(rates: object) -> object:
    return list(map(_to_rate, rates)) if isinstance(rates, list | tuple) else _to_rate(rates)


_KEY_FIELDS: Fields = {"concurrency": ("concurrency", _to_limit), "rate": ("rate", _to_rate)}
_FIELDS: Fields = {
    "lease": ("leaseMs", to_ms),
    "max_failures": ("maxFailures", None),
    "max_crashes": ("maxCrashes", None),
    "backoff_initial": ("backoff.initialMs", to_ms),
    "backoff_max": ("backoff.maxMs", to_ms),
    "backoff_jitter": ("backoff.jitter", None),
    "dead_letter_to": ("deadLetterTo.topic", lambda topic: to_codec(topic).name),
    "dead_letter_restart_ttl": ("deadLetterTo.restartTtl", None),
    "dead_retention": ("deadRetention.maxAgeMs", partial(to_ms, ms_max=COMPLETED_MS_MAX)),
    "dead_retention_max_messages": ("deadRetention.maxMessages", None),
    "copy_dead_to": ("copyDeadTo.topic", lambda topic: to_codec(topic).name),
    "late_acks": ("lateAcks", None),
    "delay": ("delayMs", to_ms),
    "retention": ("retention.completedMs", partial(to_ms, ms_max=COMPLETED_MS_MAX)),
    "retention_max_messages": ("retention.maxMessages", None),
    "retention_max_bytes": ("retention.maxBytes", None),
    "ttl": ("ttlMs", to_ms),
    "on_expiry": ("onExpiry", None),
    "dedup": ("dedupMs", to_ms),
    "dedup_strict": ("dedupStrict", None),
    "max_messages": ("limits.maxMessages", None),
    "max_bytes": ("limits.maxBytes", None),
    "max_message_bytes": ("limits.maxMessageBytes", None),
    "overflow": ("limits.overflow", None),
    "max_in_flight": ("limits.maxInFlight", None),
    "concurrency": ("concurrency", None),
    "rate": ("rate", _to_rates),
    "rate_from": ("rateFrom", lambda topic: to_codec(topic).name),
    "key_concurrency": ("keys.concurrency", _to_limit),
    "key_rate": ("keys.rate", _to_rate),
    "key_exceptions": (
        "keys.exceptions",
        lambda keys: {key: to_request(keys[key], _KEY_FIELDS) for key in keys},
    ),
    "key_hold_during_calls": ("keys.holdDuringCalls", None),
    "key_hold_while_waiting": ("keys.holdWhileWaiting", None),
    "key_by_priority": ("keys.byPriority", None),
    "on_copied": ("onCopied", None),
    "alert_max_dead_share": ("alerts.maxDeadShare", _to_limit),
    "alert_max_failed_share": ("alerts.maxFailedShare", _to_limit),
    "alert_max_wait": ("alerts.maxWaitMs", _to_time_limit),
    "alert_max_skipped": ("alerts.maxSkippedMs", _to_time_limit),
    "alert_max_unattended": ("alerts.maxUnattendedMs", _to_time_limit),
    "tags": ("tags", dict),
}


def encode_settings(settings: TopicSettings) -> bytes:
    return encode(to_request(settings, _FIELDS))


def _parse_topic(name: str, fields: Json, *, created: bool = False) -> TopicInfo:
    sets_max_failures = "maxFailures" in fields.get("explicitLimits", ["maxFailures"])
    return TopicInfo(
        name,
        created,
        fields["settings"],
        fields["stats"],
        fields["paused"],
        sets_max_failures,
        fields.get("rateUsage"),
    )


async def fetch_topic(transport: Transport, name: str) -> TopicInfo:
    return _parse_topic(name, await transport.get(topic_path(name)))


async def create_if_missing(transport: Transport, name: str, settings: bytes) -> TopicInfo:
    path = topic_path(name)
    try:
        # Reading first lets a token without the `manage` scope check a topic that exists.
        return await fetch_topic(transport, name)
    except RrmqError as error:
        if error.code != "unknown-topic":
            raise
    try:
        response = await transport.request(path, settings, method="PUT", headers={"If-None-Match": "*"})
        return _parse_topic(name, response.json(), created=True)
    except RrmqError as error:
        if error.code != "topic-exists":
            raise
        return await fetch_topic(transport, name)


def _is_off(value: object) -> bool:
    """Returns whether a setting is off or unlimited. A response omits many such settings."""
    return value is None or value is False or value == "unlimited"


def _list_differences(defined: Json, actual: object, prefix: str = "") -> Iterator[str]:
    """Describes each setting that `defined` states and `actual` does not have."""
    for name, wanted in defined.items():
        path, found = prefix + name, actual.get(name) if isinstance(actual, Mapping) else None
        if path == "keys.holdDuringCalls" and found is None:
            # A response omits this switch while it is on.
            found = True
        is_off = _is_off(found) and (
            _is_off(wanted) or (wanted == 0 and path in ("delayMs", "backoff.jitter"))
        )
        if path == "rate" and wanted and found and (isinstance(wanted, list) or isinstance(found, list)):
            yield from _list_rate_differences(wanted, found)
        elif isinstance(wanted, dict):
            yield from _list_differences(wanted, found, f"{path}.")
        elif wanted != found and not is_off:
            shown = "not set" if found is None else json.dumps(found)
            yield f"{path} is {shown} instead of {json.dumps(wanted)}"


def _list_rate_differences(wanted: Any, found: Any) -> Iterator[str]:
    """One rate and a list of one are the same setting, but a further rate is a difference."""
    rates, others = (each if isinstance(each, list) else [each] for each in (wanted, found))
    if len(rates) != len(others):
        yield f"rate is {json.dumps(found)} instead of {json.dumps(wanted)}"
        return
    for index, (rate, other) in enumerate(zip(rates, others, strict=True)):
        yield from _list_differences(rate, other, f"rate.{index}.")


class BaseTopics:
    """The logic that `Topics` and `AsyncTopics` share."""

    def __init__(self, transport: Transport) -> None:
        self._transport = transport
        self._warned: set[str] = set()

    async def _ensure(self, topics: TopicRef | TopicList, settings: TopicSettings) -> object:
        body = encode_settings(settings)
        if not isinstance(topics, list | tuple):
            return await self._ensure_one(to_codec(topics).name, body)
        names = [to_codec(topic).name for topic in topics]
        return [await self._ensure_one(name, body) for name in names]

    async def _purge(self, topic: TopicRef, state: str, filters: PurgeFilter, dry_run: bool) -> PurgeResult:
        check_options(filters, PurgeFilter.__annotations__)
        for name, value in {"state": state, **filters}.items():
            if value is None:
                raise TypeError(f"The filter {name} of purge() is None. Give it a value, or omit it.")
        older_than = filters.get("older_than")
        age = {} if older_than is None else {"olderThanMs": to_ms(older_than, ms_max=COMPLETED_MS_MAX)}
        query = f"?timeoutMs={to_ms(PURGE_SECONDS)}" + ("&dryRun=true" if dry_run else "")
        path = topic_path(to_codec(topic).name, "purge") + query
        body = encode({"state": state, **age})
        fields = (await self._transport.request(path, body, wait=PURGE_SECONDS)).json()
        return PurgeResult(fields["purged"], fields["goesOn"], fields.get("cascade", []))

    async def _set_paused(self, action: str, topic: TopicRef, selection: PauseFilter) -> Mapping[str, Any]:
        check_options(selection, PauseFilter.__annotations__)
        if selection.get("key", "") is None:
            raise TypeError(f"The key of {action}() is None. Give it a value, or omit it.")
        response = await self._transport.request(topic_path(to_codec(topic).name, action), encode(selection))
        paused: Mapping[str, Any] = response.json()["paused"]
        return paused

    async def _ensure_one(self, name: str, settings: bytes, implied: Collection[str] = ()) -> TopicInfo:
        """`implied` names the settings that need not match if the topic does not set `maxFailures`."""
        topic = await create_if_missing(self._transport, name, settings)
        defined = json.loads(settings)
        if not topic.sets_max_failures:
            defined = {setting: value for setting, value in defined.items() if setting not in implied}
        differences = ", ".join(_list_differences(defined, topic.settings))
        if differences and not topic.created and name not in self._warned:
            self._warned.add(name)
            log.warning(
                "Topic %r differs from its definition: %s. ensure() never changes an existing topic. "
                'Apply the definition with "rrmq topic set" or "rrmq apply".',
                name,
                differences,
            )
        return topic


class Topics(BaseTopics):
    """Available as `client.topics`."""

    @overload
    def ensure(self, topic: TopicRef, /, **settings: Unpack[TopicSettings]) -> TopicInfo: ...
    @overload
    def ensure(self, topics: TopicList, /, **settings: Unpack[TopicSettings]) -> list[TopicInfo]: ...
    def ensure(
        self, topics: TopicRef | TopicList, /, *extra: Never, **settings: Unpack[TopicSettings]
    ) -> object:
        """Creates the topics that do not exist. It never changes one, but logs a warning if one differs."""
        refuse_extra(extra, ENSURE_USAGE)
        return run_blocking(self._ensure(topics, settings))

    def get(self, topic: TopicRef) -> TopicInfo:
        """Returns a topic's settings and statistics, or raises `RrmqError` with the code "unknown-topic"."""
        return run_blocking(fetch_topic(self._transport, to_codec(topic).name))

    def pause(self, topic: TopicRef, **selection: Unpack[PauseFilter]) -> Mapping[str, Any]:
        """Stops delivering a topic's jobs until `resume` is called, or only the jobs with one `key`.

        Jobs can still be published, and running jobs continue. Returns the new paused state.
        """
        return run_blocking(self._set_paused("pause", topic, selection))

    def resume(self, topic: TopicRef, **selection: Unpack[PauseFilter]) -> Mapping[str, Any]:
        """Resumes a topic's publishing and receiving, or one `key`. Resuming a topic resumes no key."""
        return run_blocking(self._set_paused("resume", topic, selection))

    def purge(
        self,
        topic: TopicRef,
        state: State | Literal["all"] = "all",
        *,
        dry_run: bool = False,
        **filters: Unpack[PurgeFilter],
    ) -> PurgeResult:
        """Deletes the jobs in one state. "all" includes running and dead jobs, but not completed ones."""
        return run_blocking(self._purge(topic, state, filters, dry_run))


class AsyncTopics(BaseTopics):
    """Available as `client.topics`."""

    @overload
    async def ensure(self, topic: TopicRef, /, **settings: Unpack[TopicSettings]) -> TopicInfo: ...
    @overload
    async def ensure(self, topics: TopicList, /, **settings: Unpack[TopicSettings]) -> list[TopicInfo]: ...
    async def ensure(
        self, topics: TopicRef | TopicList, /, *extra: Never, **settings: Unpack[TopicSettings]
    ) -> object:
        """Creates the topics that do not exist. It never changes one, but logs a warning if one differs."""
        refuse_extra(extra, ENSURE_USAGE)
        return await await_on(self._ensure(topics, settings))

    async def get(self, topic: TopicRef) -> TopicInfo:
        """Returns a topic's settings and statistics, or raises `RrmqError` with the code "unknown-topic"."""
        return await await_on(fetch_topic(self._transport, to_codec(topic).name))

    async def pause(self, topic: TopicRef, **selection: Unpack[PauseFilter]) -> Mapping[str, Any]:
        """Stops delivering a topic's jobs until `resume` is called, or only the jobs with one `key`.

        Jobs can still be published, and running jobs continue. Returns the new paused state.
        """
        return await await_on(self._set_paused("pause", topic, selection))

    async def resume(self, topic: TopicRef, **selection: Unpack[PauseFilter]) -> Mapping[str, Any]:
        """Resumes a topic's publishing and receiving, or one `key`. Resuming a topic resumes no key."""
        return await await_on(self._set_paused("resume", topic, selection))

    async def purge(
        self,
        topic: TopicRef,
        state: State | Literal["all"] = "all",
        *,
        dry_run: bool = False,
        **filters: Unpack[PurgeFilter],
    ) -> PurgeResult:
        """Deletes the jobs in one state. "all" includes running and dead jobs, but not completed ones."""
        return await await_on(self._purge(topic, state, filters, dry_run))
