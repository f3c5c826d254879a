"""Creates OpenTelemetry spans with the same names and attributes as the TypeScript SDK.

OpenTelemetry is optional, so this module imports it only after the application has registered a provider.
"""

import json
import sys
from collections.abc import Iterator, Mapping
from contextlib import ExitStack, contextmanager
from typing import TYPE_CHECKING

from .contract import ATTRIBUTES_BYTES_MAX, ATTRIBUTES_MAX
from .json import Json
from .log import guarding
from .schema import to_json

if TYPE_CHECKING:
    from opentelemetry.trace import Span

# The attributes of the W3C's standards, which a job can have although this process does not trace.
TRACE_ATTRIBUTES = ("traceparent", "tracestate", "baggage")


def is_tracing() -> bool:
    """Returns whether the application has registered a tracer provider."""
    trace = sys.modules.get("opentelemetry.trace")
    # Another thread may still be importing the module.
    if trace is None or not hasattr(trace, "get_tracer_provider"):
        return False
    with guarding("Tracing"):
        provider = trace.get_tracer_provider()
        return not isinstance(provider, trace.ProxyTracerProvider | trace.NoOpTracerProvider)
    return False


def _describe(operation: str, topic: str, name: str | None) -> Json:
    return {
        "messaging.system": "rrmq",
        "messaging.operation.name": operation,
        "messaging.operation.type": operation,
        "messaging.destination.name": topic,
        **({} if name is None else {"rrmq.job.name": name}),
    }


def _split(message: bytes) -> tuple[bytes, Json]:
    """Returns an encoded message up to its attributes, and its remaining fields. The body is not parsed."""
    start = message.rfind(b',"attributes":{')
    try:
        if start >= 0:
            return message[:start], json.loads(b"{" + message[start + 1 :])
    except (ValueError, RecursionError):
        # The match is inside the body, which precedes the fields, so it is followed by a surplus brace.
        pass
    return message[:-1], {}


def add_trace_context(message: bytes) -> bytes:
    """Adds the active context to an encoded message, unless it has its own or would become too large."""
    if not is_tracing():
        return message
    from opentelemetry.propagate import inject

    carrier: dict[str, str] = {}
    with guarding("Tracing"):
        inject(carrier)
    head, fields = _split(message)
    own = fields.get("attributes", {})
    attributes = carrier | own
    size = sum(len(f"{name}{value}".encode(errors="replace")) for name, value in attributes.items())
    if not carrier or "traceparent" in own or len(attributes) > ATTRIBUTES_MAX or size > ATTRIBUTES_BYTES_MAX:
        return message
    return head + b"," + to_json({**fields, "attributes": attributes})[1:]


def remove_trace_context(attributes: Mapping[str, str]) -> dict[str, str]:
    if not is_tracing():
        return dict(attributes)
    from opentelemetry.propagate import get_global_textmap

    return {name: value for name, value in attributes.items() if name not in get_global_textmap().fields}


@contextmanager
def sending(topic: str, messages: list[bytes]) -> Iterator[list[bytes]]:
    """Covers a publish with a span, and yields the messages with that span's context."""
    if not (messages and is_tracing()):
        yield messages
        return
    from opentelemetry import trace

    if len(messages) == 1:
        attributes = _describe("send", topic, _split(messages[0])[1].get("attributes", {}).get("name"))
    else:
        attributes = _describe("send", topic, None) | {"messaging.batch.message_count": len(messages)}
    span, activation = None, ExitStack()
    with guarding("Tracing"):
        tracer = trace.get_tracer("rrmq")
        span = tracer.start_span(f"send {topic}", kind=trace.SpanKind.PRODUCER, attributes=attributes)
        activation.enter_context(trace.use_span(span, end_on_exit=True))
    try:
        yield list(map(add_trace_context, messages))
    except Exception as error:
        if span:
            with guarding("Tracing"):
                span.set_attribute("error.type", str(getattr(error, "code", type(error).__name__)))
                span.set_status(trace.StatusCode.ERROR, f"{type(error).__name__}: {error}")
                span.record_exception(error)
        raise
    finally:
        # An exception here would make the caller repeat a publish that has succeeded.
        with guarding("Tracing"):
            activation.close()


def start_processing(topic: str, id: str, carrier: Mapping[str, str]) -> "Span":
    """Starts the span of a job in its publisher's trace. It stays active until the calling context ends."""
    from opentelemetry import context, propagate, trace

    # The span in which the application started the worker is not the job's parent.
    parent = propagate.extract(carrier, context.Context())
    sender, identity = trace.get_current_span(parent).get_span_context(), {"messaging.message.id": id}
    span = trace.get_tracer("rrmq").start_span(
        f"process {topic}",
        parent,
        trace.SpanKind.CONSUMER,
        _describe("process", topic, carrier.get("name")) | identity,
        [trace.Link(sender, identity)] if sender.is_valid else [],
    )
    context.attach(trace.set_span_in_context(span, parent))
    return span


@guarding("Tracing")
def end_span(span: "Span", error: BaseException | None = None) -> None:
    """Ends a span, unless a timeout has already ended it."""
    from opentelemetry.trace import StatusCode

    if span.is_recording():
        try:
            if error is not None:
                span.set_status(StatusCode.ERROR)
                span.set_attribute("error.type", type(error).__name__)
                span.record_exception(error)
        except Exception:
            # A handler can raise an exception that cannot be converted to a string.
            pass
        span.end()
