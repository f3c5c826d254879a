import json
import os
import subprocess
import sys

from cluster import ROOT, TIMEOUT, Cluster

import rrmq

# The instrumentation patches its process for good.
PROGRAM = """
import json, logging, sys, time
import httpx, rrmq, sentry_sdk
from opentelemetry import trace
from opentelemetry.instrumentation.httpx import HTTPXClientInstrumentor
from opentelemetry.sdk.trace import TracerProvider
from opentelemetry.sdk.trace.export import SimpleSpanProcessor
from opentelemetry.sdk.trace.export.in_memory_span_exporter import InMemorySpanExporter

url, name = sys.argv[1:]
exporter, provider, crumbs = InMemorySpanExporter(), TracerProvider(), []
provider.add_span_processor(SimpleSpanProcessor(exporter))
trace.set_tracer_provider(provider)
HTTPXClientInstrumentor().instrument()
logging.basicConfig(level=logging.INFO, format="%(name)s %(message)s")

class Discard(sentry_sdk.transport.Transport):
    def capture_envelope(self, envelope): ...

sentry_sdk.init(
    "http://key@127.0.0.1:1/1", transport=Discard, before_breadcrumb=lambda crumb, _: crumbs.append(crumb)
)

def handle(job):
    time.sleep(0.6)  # The worker checks and extends the lease meanwhile.
    httpx.get(f"{url}/readyz")

with rrmq.connect(url) as client:
    client.topic(name).start(handle, lease=1)
    client.topic(name).publish_and_wait(1)
print(json.dumps({
    "spans": [span.to_json() for span in exporter.get_finished_spans() if span.kind == trace.SpanKind.CLIENT],
    "breadcrumbs": [str(crumb) for crumb in crumbs if crumb.get("category") != "rrmq"],
}))
"""


def test_http_instrumentation_sees_only_the_requests_of_the_handler(
    cluster: Cluster, topic: rrmq.Topic
) -> None:
    command = [sys.executable, "-c", PROGRAM, cluster.urls[0], topic.name]
    env = {**os.environ, "PYTHONPATH": str(ROOT / "packages/python/src")}
    ended = subprocess.run(command, env=env, capture_output=True, text=True, timeout=TIMEOUT)
    assert ended.returncode == 0, ended.stderr
    logs = [line for line in ended.stderr.splitlines() if "http://" in line]
    for kind, records in {**json.loads(ended.stdout), "logs": logs}.items():
        assert records, kind
        assert [each for each in records if "/readyz" not in each] == [], kind
