"""Encodes messages, their options and their results."""

import base64
from collections.abc import Callable, Iterable, Mapping
from datetime import datetime
from typing import Any, Generic, Literal, TypedDict

from typing_extensions import Never, TypeVar, Unpack

from .._common.call_shapes import NO_BODY, check_options, refuse_extra
from .._common.durations import Duration, to_ms, to_timestamp
from .._common.json import Json
from .._common.schema import Schema, check_payload, to_json
from .._common.tracing import add_trace_context
from .cost import Cost, to_cost

Body = TypeVar("Body", default=Any)
Result = TypeVar("Result", default=Any)

# This is well below the request limit of 8 MiB, so that a request also finishes on a slow connection.
BATCH_BYTES_MAX = 1_000_000


class RepeatableOptions(TypedDict, total=False):
    """The options of a message that a schedule can repeat. `None` selects the default."""

    key: str | None
    priority: int | None
    delay: Duration | None
    """The time before the job becomes ready. A negative delay counts as 0."""
    ttl: Duration | None
    attributes: Mapping[str, str] | None
    content_type: str | None
    max_failures: int | Literal["unlimited"] | None
    max_crashes: int | None
    backoff_initial: Duration | None
    backoff_max: Duration | None
    backoff_jitter: float | None
    cost: Cost | None
    """The estimated cost in the units of the topic's rates, such as `{"tokens": 5000}`."""


class ChildOptions(RepeatableOptions, total=False):
    """Options of a child job. To name the job, pass `Message(body, name=...)` as its body."""

    deliver_at: datetime | None
    dedup_id: str | None


class MessageOptions(ChildOptions, total=False):
    """Options of a message. `None` selects the default."""

    name: str | None
    dedup_until: Literal["finished", "started"] | None
    on_duplicate: Literal["drop", "replace"] | None


class Message(Generic[Body]):
    """A body with its own options, for `publish_many`, child jobs and schedules."""

    def __init__(self, body: Body = NO_BODY, *extra: Never, **options: Unpack[MessageOptions]) -> None:
        refuse_extra(extra, 'Message(data, name="welcome")')
        self.body = body
        self.options = options


def encode(value: object, bytes_max: int | None = None) -> bytes:
    """Encodes a request, or a value for display, in which secrets stay masked."""
    return check_json_size(to_json(value, is_for_display=True), bytes_max)


def encode_value(value: object, bytes_max: int | None = None) -> bytes:
    """Encodes a value that code will read. Raises `ValueChanged` if a model in it would arrive changed."""
    return check_json_size(to_json(value), bytes_max)


def check_json_size(data: bytes, bytes_max: int | None) -> bytes:
    if bytes_max is not None and len(data) > bytes_max:
        raise ValueError(f"The value has {len(data)} bytes as JSON, but the limit is {bytes_max}.")
    return data


def encode_signal(name: str, payload: object, append: bool, dedup_id: str | None) -> bytes:
    # JSON also turns an enum member or a UUID into a string.
    if not to_json(name).startswith(b'"'):
        raise TypeError(f"Expected a signal's name, as in signal(id, name, payload), but got {name!r}.")
    fields: Json = {"name": name, "payload": payload, **({"append": True} if append else {})}
    if dedup_id is not None:
        if not append:
            raise TypeError("A signal's dedup_id needs append=True. Other signals are deduplicated by name.")
        fields["dedupId"] = dedup_id
    encoded = encode_value(fields)
    check_payload(payload)
    return encoded


def with_field(encoded: bytes, name: bytes, value: bytes) -> bytes:
    """Adds an encoded value to an encoded object that is not empty."""
    return b'%b,"%b":%b}' % (encoded[:-1], name, value)


def to_array(items: Iterable[bytes]) -> bytes:
    return b"[%b]" % b",".join(items)


def count_fitting(items: Iterable[bytes], count_max: int) -> int:
    """Returns how many leading items fit in one request. The first item always fits."""
    count = size = 0
    for item in items:
        size += len(item)
        if count == count_max or (count > 0 and size > BATCH_BYTES_MAX):
            break
        count += 1
    return count


# The path of each option in the request, and its conversion.
Fields = Mapping[str, tuple[str, Callable[[Any], object] | None]]


def to_request(options: Mapping[str, object], fields: Fields) -> Json:
    check_options(options, fields)
    request: Json = {}
    for name, value in options.items():
        if value is not None:
            path, convert = fields[name]
            group, _, field = path.rpartition(".")
            parent = request.setdefault(group, {}) if group else request
            parent[field] = convert(value) if convert else value
    return request


CHILD_FIELDS: Fields = {
    "name": ("name", None),
    "key": ("key", None),
    "priority": ("priority", None),
    "delay": ("delayMs", to_ms),
    "deliver_at": ("deliverAt", to_timestamp),
    "ttl": ("ttlMs", to_ms),
    "dedup_id": ("dedupId", None),
    "attributes": ("attributes", dict),
    "content_type": ("contentType", None),
    "max_failures": ("maxFailures", None),
    "max_crashes": ("maxCrashes", None),
    "backoff_initial": ("backoff.initialMs", to_ms),
    "backoff_max": ("backoff.maxMs", to_ms),
    "backoff_jitter": ("backoff.jitter", None),
    "cost": ("cost", to_cost),
}
_FIELDS: Fields = {**CHILD_FIELDS, "dedup_until": ("dedupUntil", None), "on_duplicate": ("onDuplicate", None)}


def _to_fields(options: Mapping[str, object], known: Fields) -> Json:
    fields = to_request(options, known)
    if "name" in fields:
        fields["attributes"] = {**fields.get("attributes", {}), "name": fields.pop("name")}
    return fields


def encode_options(options: Mapping[str, object]) -> bytes:
    """Encodes the options that several messages share, for `with_body`."""
    return encode_value(_to_fields(options, _FIELDS))


def with_body(options: bytes, body: bytes) -> bytes:
    """Joins encoded options that are not empty with an encoded body, which tracing expects to come first."""
    return b'{"body":%b,%b' % (body, options[1:])


def check_many(bodies: object, options: Mapping[str, object]) -> None:
    if bodies is None or isinstance(bodies, str | bytes | Mapping):
        raise TypeError(f"Expected a list of bodies, but got one {type(bodies).__name__}.")
    if options.get("dedup_id") is not None:
        raise TypeError("Messages cannot share a dedup_id. Use rrmq.Message(body, dedup_id=...).")


class TopicCodec:
    """A topic's name and schemas."""

    def __init__(
        self, name: str, schema: object = None, result: object = None, *, has_tasks: bool = False
    ) -> None:
        if not isinstance(name, str) or not name:
            raise ValueError(f"A topic name must be a non-empty string, but it is {name!r}.")
        self.name = name
        self.body = Schema(schema)
        self.result = Schema(result)
        # A worker reports this to the cluster, because tasks have other default attempts than handlers.
        self.has_tasks = has_tasks

    def encode(self, body: object, options: Mapping[str, object], known: Fields = _FIELDS) -> bytes:
        if isinstance(body, Message):
            body, options = body.body, {**options, **body.options}
        fields = _to_fields(options, known)
        body = self.body.dump(body)
        message: Json = {"body": body}
        if isinstance(body, bytes | bytearray | memoryview):
            message = {"bodyBase64": base64.b64encode(body).decode()}
        encoded = encode_value({**message, **fields})
        check_payload(body)
        return encoded

    def encode_many(self, bodies: Iterable[object], options: Mapping[str, object]) -> list[bytes]:
        check_many(bodies, options)
        return [self.encode(body, options) for body in bodies]

    def address(self, message: bytes) -> bytes:
        """Adds the topic's name to a follow-up message or a child job."""
        return with_field(add_trace_context(message), b"topic", encode(self.name))
