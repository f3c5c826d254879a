"""Turns the arguments of a test into a cluster that holds its job."""

import inspect
import json
import time
from collections.abc import Iterable, Mapping
from dataclasses import KW_ONLY, dataclass
from functools import partial
from time import monotonic
from typing import Any, TypedDict, cast

from .._common.call_shapes import check_options
from .._common.contract import RESULT_BYTES_MAX
from .._common.durations import Duration, to_ms
from .._consuming.middleware import Handler, check_handler
from .._consuming.options import WorkerOptions
from .._messages.codec import MessageOptions, TopicCodec, encode_signal, encode_value
from .._messages.result_writer import encode_result
from .._publishing.producer import BaseTopic, to_codec
from ._cluster import Cluster, Topic


@dataclass(frozen=True)
class Signal:
    """A signal that is sent once `after` has passed since the job was published."""

    name: str
    payload: object = None
    _: KW_ONLY
    after: Duration = 0
    append: bool = False
    dedup_id: str | None = None


class Surroundings(TypedDict, total=False):
    """What happens around the job of a test."""

    signals: Mapping[str, object] | Iterable[Signal]
    """Payloads by name, which arrive before the job starts, or a list of `Signal` objects."""
    children: Mapping[Any, object]
    """For each topic, the result of its children, an exception that fails them, or a handler.

    A child in the job's own topic runs the job's handler by default. A child's handler gets no signals or
    worker options. The parent is unwound while that handler runs, so a step function that has called the
    child runs again.
    """
    dependencies: Mapping[str, object]
    """The value that `job.dependencies()` returns."""
    resume: bool
    """Whether the handler resumes after every step and wait, and once more after it has returned.

    The test then fails if the resumed handler does not call a recorded step.
    """


class RunOptions(WorkerOptions, MessageOptions, Surroundings, total=False):
    """The options of the worker and of the message, and those that describe the job's surroundings."""

    topic: str | BaseTopic[Any, Any]
    """The topic's name, or your application's topic object with its schemas. The default is `"test"`."""
    schema: object
    """The type of the body, as in `client.topic`."""
    result: object
    """The type of the result, as in `client.topic`."""


def _is_async(handler: Handler) -> bool:
    if not callable(handler):
        return any(map(_is_async, handler.values()))
    functions = (handler, inspect.unwrap(handler), type(handler).__call__)
    return any(inspect.iscoroutinefunction(each) for each in functions)


def _select(options: RunOptions, kind: type) -> Any:
    return {name: value for name, value in options.items() if name in kind.__annotations__}


def _create_codec(options: RunOptions) -> TopicCodec:
    topic = options.get("topic", "test")
    if isinstance(topic, str):
        return TopicCodec(topic, options.get("schema"), options.get("result"))
    if "schema" in options or "result" in options:
        raise TypeError("A topic object has its own schemas. Omit schema and result, or pass a topic name.")
    return to_codec(topic)


def _list_signals(given: Mapping[str, object] | Iterable[Signal]) -> list[Signal]:
    signals = [Signal(*each) for each in given.items()] if isinstance(given, Mapping) else list(given)
    if not all(isinstance(each, Signal) for each in signals):
        raise TypeError(f"signals must be a dict of payloads or a list of Signal objects, not {given!r}.")
    return signals


def create_cluster(handler: Handler, body: object, options: RunOptions) -> Cluster:
    if not all(map(callable, handler.values() if isinstance(handler, Mapping) else [handler])):
        raise TypeError(f"The handler must be a function, but it is {handler!r}.")
    check_options(options, RunOptions.__annotations__)
    main = Topic(_create_codec(options), handler, _is_async(handler), _select(options, WorkerOptions))
    check_handler(handler, main.options, is_async=main.is_async)
    return fill_cluster(main, main.codec.encode(body, _select(options, MessageOptions)), options)


def fill_cluster(main: Topic, message: bytes, options: Surroundings) -> Cluster:
    if not inspect.isbuiltin(time.monotonic) and monotonic is time.monotonic:
        raise RuntimeError(
            'The SDK needs a running clock for its timers. Pass ignore=["rrmq"] and real_asyncio=True to '
            "freeze_time()."
        )
    for name in ("children", "dependencies"):
        if not isinstance(given := options.get(name, {}), Mapping):
            raise TypeError(f"{name} must be a dict, but it is {given!r}.")
    cluster = Cluster(
        main,
        json.loads(message),
        {name: encode_result(each).to_response() for name, each in options.get("dependencies", {}).items()},
        resumes=options.get("resume", False),
    )
    for topic, given in options.get("children", {}).items():
        codec = to_codec(topic)
        if isinstance(given, type) and issubclass(given, Exception):
            given = given()
        if callable(given):
            cluster.topics[codec.name] = Topic(codec, cast(Handler, given), _is_async(given), {})
        elif isinstance(given, Exception):
            cluster.answers[codec.name] = given
        else:
            form = ... if codec.result.is_empty else codec.result.dump(given)
            cluster.answers[codec.name] = encode_result(given, form).to_response()
    for signal in _list_signals(options.get("signals", ())):
        payload = json.loads(encode_value(signal.payload, RESULT_BYTES_MAX))
        encode_signal(signal.name, None, signal.append, signal.dedup_id)  # This checks the options.
        send = partial(cluster.root.steps.signal, signal.name, payload)
        if signal.append:
            send = partial(cluster.root.steps.append_signal, signal.name, payload, signal.dedup_id)
        cluster.clock.add(to_ms(signal.after), send)
    return cluster
