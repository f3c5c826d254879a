"""The IDs of results. Applications show them to their users, so one ID must not reveal another.

An ID has the form LOCATION-SECRET. The location finds the job: it is the job's ID, or, before a commit, its
deduplication ID. The secret is random, and the job stores it. If a job stands for several calls, or comes
from another producer, its callers cannot know a stored secret. The secret is then the location's signature.

Django promises that an ID has fewer than 64 characters. A deduplication ID therefore has a shorter signature,
and is itself limited to the rest. Applications have stored IDs of any length with the longer signature too.
"""

import base64
import re
import secrets
from collections.abc import Mapping
from typing import NamedTuple

from django.conf import settings
from django.core.exceptions import ImproperlyConfigured
from django.utils.crypto import constant_time_compare, salted_hmac

from ..._common.call_shapes import check_id
from ..._common.contract import KEY_BYTES_MAX
from ..._common.json import Json
from ..._messages.codec import Message
from ..._sync import Topic

SECRET_ATTRIBUTE = "rrmq-result-secret"

ID_LENGTH_MAX = 63
# These characters of Base64 hold 96 bits.
_SHORT_SIGNATURE_LENGTH = 16
DEDUP_ID_LENGTH_MAX = ID_LENGTH_MAX - len("dedup:-") - _SHORT_SIGNATURE_LENGTH

# With this location, the whole ID is the job's deduplication ID.
_COMMIT = "commit"
_SECRET = "[0-9a-f]{32}"
_FORMS = [
    re.compile(f"({_COMMIT}|dedup:[^\ud800-\udfff]+)-({_SECRET})"),
    re.compile(f"(dedup:[^\ud800-\udfff]+)-([0-9A-Za-z_-]{{{_SHORT_SIGNATURE_LENGTH}}})"),
    # The longest job IDs, which follow a restore, leave no room for the secret's last digit.
    re.compile("([0-9]{1,15}-[0-9]{1,15})-([0-9a-f]{31,32})"),
]
_is_secret = re.compile(_SECRET).fullmatch
_is_commit_id = re.compile(f"{_COMMIT}-{_SECRET}").fullmatch
# A project without a `SECRET_KEY` must still run its tasks.
_PROCESS_KEY = secrets.token_hex()


class ResultId(NamedTuple):
    location: str
    secret: str

    def __str__(self) -> str:
        return f"{self.location}-{self.secret}"

    @property
    def reference(self) -> str:
        """The job's ID or "dedup:" reference."""
        return f"dedup:{self}" if self.location == _COMMIT else self.location

    def is_signed(self, topic: str) -> bool:
        is_short = len(self.secret) == _SHORT_SIGNATURE_LENGTH
        signatures = (
            _sign_short(topic, self.location, key) if is_short else _sign(self.location, key)
            for key in _list_keys()
        )
        return any(self.matches(f"{self.location}-{each}") for each in signatures)

    def matches(self, id: str) -> bool:
        """Compares two IDs in constant time. It ignores the digit for which a long job ID leaves no room."""
        length = None if self.location.startswith("dedup:") else ID_LENGTH_MAX
        return constant_time_compare(str(self)[:length], id[:length])


class QueueTopic(Topic):
    """The topic of a queue, which also finds a job by the ID of its result."""

    def _to_reference(self, id: str, usage: str) -> str:
        id = check_id(id, usage)
        parsed = parse_result_id(id)
        # An ordinary deduplication ID can end in 32 hexadecimal digits too.
        if parsed is None or (id.startswith("dedup:") and not parsed.is_signed(self.name)):
            return id
        return parsed.reference


def _list_keys() -> list[str]:
    try:
        return [settings.SECRET_KEY, *settings.SECRET_KEY_FALLBACKS]
    except ImproperlyConfigured:
        return [_PROCESS_KEY]


def _sign(location: str, key: str) -> str:
    return salted_hmac("rrmq.django.tasks.result", location, key, algorithm="sha256").hexdigest()[:32]


def _sign_short(topic: str, location: str, key: str) -> str:
    """Signs the topic too, because another queue or backend can have a job with the same deduplication ID."""
    signed = salted_hmac(
        "rrmq.django.tasks.dedup", f"{len(topic)}:{topic}{location}", key, algorithm="sha256"
    )
    return base64.urlsafe_b64encode(signed.digest()).decode()[:_SHORT_SIGNATURE_LENGTH]


def parse_result_id(id: object) -> ResultId | None:
    if not isinstance(id, str):
        return None
    match = next(filter(None, (form.fullmatch(id) for form in _FORMS)), None)
    if not match or len(match[1].encode()) > len("dedup:") + KEY_BYTES_MAX:
        return None
    return ResultId(match[1], match[2])


def add_secret(message: Message[Json]) -> None:
    """Prepares a message whose result gets its ID after the publish."""
    if message.options.get("dedup_id") is None:
        attributes = message.options.get("attributes") or {}
        message.options["attributes"] = {**attributes, SECRET_ATTRIBUTE: secrets.token_hex(16)}


def create_commit_id() -> str:
    """Returns the result ID and deduplication ID of a call that waits for a commit and has no unique ID."""
    return f"{_COMMIT}-{secrets.token_hex(16)}"


def assign_early_id(message: Message[Json], topic: str) -> str:
    """Prepares a message that waits for a commit, and returns the ID that its result has until then."""
    if (unique_id := message.options.get("dedup_id")) is None:
        id = message.options["dedup_id"] = create_commit_id()
        return id
    location = f"dedup:{unique_id}"
    return str(ResultId(location, _sign_short(topic, location, _list_keys()[0])))


def read_result_id(job_id: str, dedup_id: str | None, attributes: Mapping[str, str]) -> str:
    """Returns the ID of a job's result."""
    if dedup_id and _is_commit_id(dedup_id):
        return dedup_id
    # Another producer can put any text into the attribute.
    if not _is_secret(secret := attributes.get(SECRET_ATTRIBUTE, "")):
        secret = _sign(job_id, _list_keys()[0])
    return f"{job_id}-{secret}"[:ID_LENGTH_MAX]
