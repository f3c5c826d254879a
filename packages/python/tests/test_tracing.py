"""Traces that pass between the Python SDK and the TypeScript SDK, with the real OpenTelemetry libraries."""

import json
import subprocess
from collections.abc import Iterator
from typing import Any

import pytest
from cluster import ROOT, TIMEOUT, Cluster
from opentelemetry import trace
from opentelemetry.sdk.trace import TracerProvider
from test_reports import run_monitored

import rrmq
import rrmq.testing

NODE_PROGRAM = """
const { context, propagation, trace } = require('@opentelemetry/api');
const tracing = require('@opentelemetry/sdk-trace-node');
const { connect } = require('@rrmq/client');
const exporter = new tracing.InMemorySpanExporter();
new tracing.NodeTracerProvider({ spanProcessors: [new tracing.SimpleSpanProcessor(exporter)] }).register();
const [url, toPython, fromPython] = process.argv.slice(1);
(async () => {
  const client = connect(url);
  const baggage = propagation.createBaggage({ user: { value: 'ann' } });
  const root = propagation.setBaggage(context.active(), baggage);
  await trace.getTracer('test').startActiveSpan('checkout', {}, root, async (span) => {
    for (const name of ['bill', 'reject']) await client.topic(toPython).publish(1, { name });
    span.end();
  });
  let count = 0;
  await new Promise((resolve) => client.topic(fromPython).consume(() => {
    trace.getActiveSpan().setAttribute('user', propagation.getActiveBaggage().getEntry('user').value);
    if (++count === 2) resolve();
  }));
  await client.close();
  console.log(JSON.stringify(exporter.getFinishedSpans().map((span) => ({
    name: span.name,
    attributes: span.attributes,
    context: { span_id: `0x${span.spanContext().spanId}` },
    parent_id: span.parentSpanContext && `0x${span.parentSpanContext.spanId}`,
  }))));
})();
"""


@pytest.mark.parametrize("kind", ["threads", "asyncio"])
def test_a_trace_continues_from_the_publisher_to_the_job_in_either_language(
    cluster: Cluster, topic: rrmq.Topic, target: rrmq.Topic, kind: str
) -> None:
    arguments = [cluster.urls[0], topic.name, target.name]
    command = ["node", "--input-type=commonjs", "--eval", NODE_PROGRAM, *arguments]
    folder = ROOT / "packages/client/test/e2e/clients"
    with subprocess.Popen(command, cwd=folder, stdout=subprocess.PIPE) as node:
        try:
            spans = run_monitored("tracing", kind, *arguments)
            spans += json.loads(node.communicate(timeout=TIMEOUT)[0])
        finally:
            node.kill()
    by_id = {each["context"]["span_id"]: each for each in spans}

    def describe(span: Any) -> str:
        parent, attributes = span.get("parent_id"), span["attributes"]
        words = [span["name"].split()[0], *map(attributes.get, ("rrmq.job.name", "user", "error.type"))]
        return (f"{describe(by_id[parent])} > " if parent else "") + " ".join(filter(None, words))

    parents = {each.get("parent_id") for each in spans}
    assert sorted(describe(span) for id, span in by_id.items() if id not in parents) == [
        "checkout > send bill > process bill > process follow-up ann",
        "checkout > send bill > process bill > query ann",
        "checkout > send reject > process reject Reject > query ann",
        "request > send welcome > process welcome bob",
        "start-up",
    ]


@pytest.fixture
def trace_id(monkeypatch: pytest.MonkeyPatch) -> Iterator[str]:
    # The public function can register a provider only once per process.
    monkeypatch.setattr(trace, "_TRACER_PROVIDER", TracerProvider())
    with trace.get_tracer("test").start_as_current_span("request") as span:
        yield f"{span.get_span_context().trace_id:032x}"


def test_the_context_changes_no_body_and_yields_to_the_attributes_of_a_message(
    cluster: Cluster, topic: rrmq.Topic, trace_id: str
) -> None:
    bodies = [{"a": 1, "attributes": {"b": "c"}}, [{"a": 1, "attributes": {}}], ',"attributes":{', None]
    own = [{}, {"attributes": "é"}]
    kept = [{"traceparent": "own"}, {str(at): "" for at in range(64)}, {"large": "x" * 16_370}]
    cases = [(body, attributes) for body in bodies for attributes in own + kept]
    receipts = topic.publish_many(rrmq.Message(body, attributes=each or None) for body, each in cases)
    for (body, attributes), receipt in zip(cases, receipts, strict=True):
        stored = cluster.message(topic.name, receipt.id)
        if attributes in own:
            assert trace_id in stored["attributes"].pop("traceparent")
        assert (stored["body"], stored["attributes"]) == (body, attributes)


@pytest.mark.anyio
async def test_a_child_job_continues_the_trace_but_a_schedule_does_not(
    client: rrmq.Client, async_topic: rrmq.AsyncTopic, target: rrmq.Topic, trace_id: str
) -> None:
    target.start(lambda job: job.attributes.get("traceparent"))
    async_topic.start(lambda job: job.call("child", target))
    with trace.get_tracer("test").start_as_current_span("route") as span:
        traceparent = await async_topic.publish_and_wait(timeout=TIMEOUT)
        client.schedules.put(target.name, target, every=3600)
    assert f"{span.get_span_context().trace_id:032x}" in traceparent
    assert target.wait_for(client.schedules.run(target.name), timeout=TIMEOUT) is None
    client.schedules.delete(target.name)


def test_a_handler_test_does_not_see_the_trace_context(trace_id: str) -> None:
    outcome = rrmq.testing.run_handler(lambda job: job.publish("mails", 1, key="ann"), None)
    assert [each.options for each in outcome.follow_ups] == [{"key": "ann"}]
