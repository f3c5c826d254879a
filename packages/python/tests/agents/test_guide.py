"""The Python programs of docs/guides/agents.md."""

import os
import re
import subprocess
import sys

from cluster import ROOT, TIMEOUT, Cluster, until

import rrmq

from .provider import Provider, call_tools


def test_the_worker_runs_a_refund_that_the_second_program_approves(
    cluster: Cluster, client: rrmq.Client, provider: Provider
) -> None:
    guide = (
        (ROOT / "docs/guides/agents.md").read_text().replace("http://127.0.0.1:7001", ",".join(cluster.urls))
    )
    serve, approve = (
        [sys.executable, "-c", each] for each in re.findall(r"```python\n(.*?)```", guide, re.S)
    )
    variables = {"OPENAI_BASE_URL": provider.url, "OPENAI_API_KEY": "none"}
    env = {**os.environ, **variables, "PYTHONPATH": str(ROOT / "packages/python/src")}
    provider.respond = call_tools([("refund", {"order": 42})])
    cluster.api("PUT", "topics/questions", retention={"completedMs": 600_000})
    questions: rrmq.Topic = client.topic("questions")
    id = questions.publish({"prompt": "Refund order 42."}).id
    with subprocess.Popen(serve, env=env) as worker:
        try:
            until(lambda: questions.count("waiting"))
            printed = subprocess.check_output(approve, env=env, input="yes\n", text=True, timeout=TIMEOUT)
            assert printed == "Allow refund with {'order': 42}? "
            assert questions.wait_for(id, timeout=TIMEOUT) == "Order 42 was refunded."
        finally:
            worker.kill()
