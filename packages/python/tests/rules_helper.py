"""Runs scenarios with `rrmq.testing`, for `packages/test-support/src/handler-rules/helper-run.ts`.

Each line of the input is a scenario, and each line of the output is an effect or the end of a scenario.
"""

import asyncio
import json
import sys
import threading
import time
from typing import Any

from rules_worker import Application, Json, Worker, convert, report

from rrmq.testing import Outcome, Signal, Step, run_handler

PATIENCE_SECONDS = 20


def act(worker: Worker, actions: list[Json], is_threaded: bool) -> None:
    """Performs the actions that need no access to the queue, while the helper occupies the main thread."""
    for action in actions:
        deadline = time.monotonic() + PATIENCE_SECONDS
        match action:
            case {"untilEffect": name}:
                while worker.effects.count(name) < action.get("runs", 1) and time.monotonic() < deadline:
                    time.sleep(0.005)
            case {"allowMs": ms}:
                time.sleep(ms / 1000)
            case {"open": name}:
                gate = worker.gate(name)
                if is_threaded or gate._loop is None:
                    gate.set()
                else:
                    gate._loop.call_soon_threadsafe(gate.set)


def describe(outcome: Outcome) -> Json:
    steps: dict[str, Step] = outcome.steps | outcome.signals
    return {
        "state": outcome.state,
        "failures": outcome.failures,
        "result": outcome.result if outcome.state == "completed" else None,
        "progress": outcome.progress[-1] if outcome.progress else None,
        "output": outcome.output,
        "reason": outcome.reason,
        "children": outcome._child_counts if outcome._child_counts["total"] else None,
        "steps": [
            {"name": name, "phase": each.phase, "attempts": each.errors} for name, each in steps.items()
        ],
    }


def to_message_options(source: Json) -> Json:
    names = {"priority": "priority", "attributes": "attributes", "max_failures": "maxFailures"}
    return convert(source.get("message", {}), name="name", **names)


def play(engine: str, scenario: Json) -> Json:
    is_threaded = engine == "threads"
    primitives = threading if is_threaded else asyncio
    worker = Worker(0, {"prefix": "", "effects": [], "openGates": []}, primitives)
    # The helper has no topic settings, so each message carries those of its topic.
    worker.child_options = retries = {
        name: convert(topic["settings"], max_failures="maxFailures")
        | convert(topic["settings"]["backoff"], backoff_initial="initialMs", backoff_max="maxMs")
        for name, topic in scenario["topics"].items()
    }

    application = Application(None, worker, is_threaded)
    handlers = {name: application.create_handler(topic) for name, topic in scenario["topics"].items()}

    def run(topic: str, body: object, **options: Any) -> Outcome:
        options = retries[topic] | application.create_options(scenario["topics"][topic]) | options
        others = {name: each for name, each in handlers.items() if name != topic}
        outcome = run_handler(handlers[topic], body, topic=topic, children=others, **options)
        for each in outcome.follow_ups:
            run(each.topic, each.body)
        return outcome

    world = threading.Thread(target=act, args=(worker, scenario["actions"], is_threaded), daemon=True)
    world.start()
    signals = [
        Signal(
            each["name"],
            each["payload"],
            **convert(each, after="afterMs", append="append", dedup_id="dedupId"),
        )
        for each in scenario["signals"]
    ]
    first = run("main", None, signals=signals, key=scenario.get("key"), **to_message_options(scenario))
    statuses = {"job": describe(first)}
    for each in scenario["actions"]:
        if "publish" in each:
            statuses[each["publish"]] = describe(run("main", each.get("do"), **to_message_options(each)))
    world.join()
    return statuses


for line in sys.stdin:
    try:
        report(statuses=play(sys.argv[1], json.loads(line)))
    except Exception as error:
        report(error=repr(error))
