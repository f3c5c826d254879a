"""Runs jobs under Sentry or OpenTelemetry, which change the whole process, and prints what they record."""

import asyncio
import json
import logging
import sys
import time
from collections.abc import Callable
from contextlib import suppress
from typing import Any

from cluster import TIMEOUT, until

import rrmq

program, kind, url, name = sys.argv[1:5]
topic = rrmq.connect(url).topic(name)


def serve(handler: Callable[[Any], object], wait: Callable[[], object], **options: Any) -> None:
    """Runs a worker until `wait` returns. A job with the name "late" exceeds its timeout."""

    def handle(job: rrmq.Job) -> object:
        result = handler(job)
        while job.name == "late" and not job.cancelled:
            time.sleep(0.01)
        return result

    async def handle_async(job: rrmq.AsyncJob) -> object:
        result = handler(job)
        await asyncio.sleep(TIMEOUT if job.name == "late" else 0)
        return result

    async def main() -> None:
        async with rrmq.connect_async(url) as client:
            client.topic(name).start(handle_async, **options)
            await asyncio.to_thread(wait)

    if kind == "asyncio":
        return asyncio.run(main())
    with topic.start(handle, **options):
        wait()


def run_sentry() -> object:
    import sentry_sdk
    from sentry_sdk.integrations.logging import LoggingIntegration
    from sentry_sdk.transport import Transport

    from rrmq.sentry import RrmqIntegration

    events: list[Any] = []

    class Memory(Transport):
        def capture_envelope(self, envelope: Any) -> None:
            events.extend(filter(None, [envelope.get_event()]))

    # Sentry 2 turns logged errors into events by default.
    logs = [LoggingIntegration(event_level=logging.ERROR)] if sys.argv[5] == "logs" else []
    sentry_sdk.init("http://key@127.0.0.1/1", transport=Memory, integrations=[RrmqIntegration(), *logs])
    sentry_sdk.set_tag("region", "eu")

    def handle(job: rrmq.Job) -> None:
        sentry_sdk.set_tag(f"own.{job.name}", job.id)
        if job.name == "fine":
            sentry_sdk.set_user({"id": "ann"})
        elif job.name == "raise":
            raise ConnectionError("down")
        elif job.name == "reject":
            raise rrmq.Reject("bad") from KeyError("order")
        elif job.name == "retry":
            raise rrmq.RetryLater(0) from ConnectionError("down")
        elif job.name == "unsent":
            job.publish("missing")

    def wait(*names: str) -> None:
        for each in names:
            with suppress(rrmq.JobFailed):
                topic.publish_and_wait(name=each, max_failures=1 if each == "late" else 2, timeout=TIMEOUT)

    # Only the last job has a short timeout, because a busy machine can take longer to report a failure.
    serve(handle, lambda: wait("fine", "raise", "reject", "retry", "unsent"), job_timeout=TIMEOUT)
    serve(handle, lambda: wait("late"), job_timeout=1)
    return events


def run_tracing() -> object:
    from opentelemetry import baggage, context, trace
    from opentelemetry.sdk.trace import TracerProvider
    from opentelemetry.sdk.trace.export import SimpleSpanProcessor
    from opentelemetry.sdk.trace.export.in_memory_span_exporter import InMemorySpanExporter

    exporter, provider = InMemorySpanExporter(), TracerProvider()
    provider.add_span_processor(SimpleSpanProcessor(exporter))
    trace.set_tracer_provider(provider)
    tracer, ended = trace.get_tracer("test"), list[str]()

    def handle(job: rrmq.Job) -> None:
        with tracer.start_as_current_span("query", attributes={"user": str(baggage.get_baggage("user"))}):
            if job.name == "reject":
                raise rrmq.Reject("bad")
        job.publish(sys.argv[5], name="follow-up")

    def wait() -> None:
        until(lambda: len(ended) == 2)
        context.attach(baggage.set_baggage("user", "bob", context.Context()))
        with tracer.start_as_current_span("request"):
            rrmq.connect(url).topic(sys.argv[5]).publish({"to": "ann", "attributes": {}}, name="welcome")

    with tracer.start_as_current_span("start-up"):
        serve(
            handle, wait, **dict.fromkeys(("on_completed", "on_failed"), lambda job, _: ended.append(job.id))
        )
    return [json.loads(each.to_json()) for each in exporter.get_finished_spans()]


print(json.dumps(run_sentry() if program == "sentry" else run_tracing(), default=str))
