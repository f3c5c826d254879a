"""The Python application of `upgrade-rehearsal.test.ts`. Its JavaScript twin is `upgrade-app.ts`."""

import itertools
import json
import os
import signal
import time

import rrmq

SETUP = json.loads(os.environ["SETUP"])
client = rrmq.connect(SETUP["urls"], token=SETUP["token"], timeout=SETUP["timeoutMs"] / 1000)


def note(**entry):
    with open(SETUP["ledger"], "a") as ledger:
        ledger.write(json.dumps({**entry, "by": SETUP["name"]}) + "\n")


def work(label):
    note(kind="ran", label=label)
    time.sleep(SETUP["workMs"] / 1000)
    return f"did {label}"


def wait_for(job, wait):
    name = wait["name"]
    label = f"{job.body['label']}/{name}"
    match wait["kind"]:
        case "sleep":
            return job.sleep(name, wait["ms"] / 1000)
        case "signal":
            return job.wait_for_signal(name)
        case "child":
            return job.call(name, wait["topic"], {"label": label, "waits": wait["waits"]}, dedup_id=label)
        case "fan-out":
            bodies = [{"label": f"{label}/{index}", "waits": []} for index in range(wait["count"])]
            return job.call_many(name, wait["topic"], bodies)


def handle(job):
    label, waits = job.body["label"], job.body["waits"]
    if not waits:
        return work(label)
    results = [job.step("start", work, f"{label}/start")]
    for wait in waits:
        results.append(wait_for(job, wait))
        name = f"after-{wait['name']}"
        results.append(job.step(name, work, f"{label}/{name}"))
    return results


def consume():
    topics = [client.topic(name) for name in SETUP["topics"]]
    rrmq.run(*(topic.start(handle, concurrency=SETUP["concurrency"]) for topic in topics))


def produce():
    """Publishes orders, and approves each of them once `approvalLag` later ones have been published."""
    plan = SETUP["orders"]
    orders = client.topic(plan["topic"])
    unapproved = []
    stop_signals = []
    signal.signal(signal.SIGTERM, lambda number, _: stop_signals.append(number))

    def approve_all_but(count):
        while len(unapproved) > count:
            id, label = unapproved.pop(0)
            orders.signal(id, "approval", f"signal for {label}/approval")

    for count in itertools.count():
        if stop_signals:
            break
        body = {"label": f"{SETUP['name']}-{count}", "waits": plan["waits"]}
        id = orders.publish(body).id
        note(kind="confirmed", topic=plan["topic"], id=id, body=body)
        unapproved.append((id, body["label"]))
        approve_all_but(plan["approvalLag"])
        time.sleep(plan["restMs"] / 1000)
    approve_all_but(0)


if SETUP["role"] == "worker":
    consume()
else:
    produce()
client.close()
