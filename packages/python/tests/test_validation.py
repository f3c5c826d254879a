"""The checks before a commit must agree with the cluster, which is their oracle."""

from collections.abc import Callable
from datetime import datetime, timedelta, timezone
from functools import partial, reduce
from typing import Any

import rrmq
from rrmq._messages.validation import check_message

NOW = datetime.now(timezone.utc)
TEXTS = ["a", "", "é" * 128, "é" * 128 + "a", "\ud800", "\x00", 7, ["a"]]
COUNTS = [1, 0, -1, 1000, 1001, 2.0, 2.5, True, "3", "unlimited"]
VALUES: dict[str, list[Any]] = {
    "key": TEXTS,
    "dedup_id": TEXTS,
    "name": [*TEXTS, "a" * 16_380, "a" * 16_381],
    "priority": [0, 9, 10, -1, 5.0, 5.5, True, "high", 10**400],
    "max_failures": COUNTS,
    "max_crashes": COUNTS,
    "ttl": [0, -1, 0.0001, timedelta(days=365)],
    "delay": [0, -1, timedelta(days=365)],
    "deliver_at": [NOW + timedelta(days=days) for days in (-30_000, 0, 364, 366)],
    "backoff_jitter": [0, 1, 0.125, 0.1255, 1.5, -0.1, True, "full"],
    "attributes": [{}, {"a": 1}, {"a": None}, {1: "a"}, {"": ""}, {"\ud800": "a"}]
    + [{str(at): "" for at in range(count)} for count in (64, 65)],
    "content_type": ["application/json", "text/plain", "", 7],
    "dedup_until": ["finished"],
    "on_duplicate": ["drop"],
}
CASES: list[tuple[object, Any]] = [
    *((1, {name: value}) for name, values in VALUES.items() for value in values),
    *((b"a", {"content_type": each}) for each in ("text/plain", " a", "é", "a\n", "a" * 256, "a" * 257)),
    *((each, {"content_type": "application/json"}) for each in (b"{}", b"{", b"", b"NaN", b'"\xff"')),
    *((each, {"content_type": "application/json"}) for each in (b"\xef\xbb\xbf1", b"1" * 5000, b"1e999")),
    *(
        (1, {"dedup_id": "id", "dedup_until": until, "on_duplicate": action})
        for until in (None, "finished", "started", "done")
        for action in (None, "drop", "replace", "keep")
    ),
    (1, {"delay": 0, "deliver_at": NOW}),
    (1, {"deliver_at": NOW.astimezone(timezone(timedelta(seconds=30)))}),
    *((1, {"backoff_initial": initial, "backoff_max": 2}) for initial in (2, 3)),
    *((reduce(lambda inner, _: [inner], range(depth), list[Any]()), {}) for depth in (511, 512)),
    *((b"[" * depth + b"]" * depth, {"content_type": "application/json"}) for depth in (512, 513)),
    *((body, {"key": "k"}) for size in (2**23, 2**23 + 1) for body in (b"a" * size, "a" * (size - 2))),
]


def is_refused(call: Callable[[], object]) -> bool:
    try:
        call()
    except rrmq.RrmqError as error:
        assert error.code in ("invalid-body", "invalid-json", "message-too-large", "body-too-large")
        return True
    return False


def test_a_message_is_refused_early_exactly_if_the_cluster_refuses_it(topic: rrmq.Topic) -> None:
    differences = [
        (str(body)[:20], str(options)[:80], is_early)
        for body, options in CASES
        if (is_early := is_refused(partial(check_message, topic._codec.encode(body, options))))
        != is_refused(partial(topic.publish, body, **options))
    ]
    assert not differences, "\n".join(map(str, differences))
