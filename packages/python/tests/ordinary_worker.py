"""Runs the jobs of `client/test/e2e/ordinary-handlers.test.ts`, one for each line of JSON on stdin.

A job runs straight through on a real worker, and with a resume at every call in `run_handler`.
"""

import asyncio
import json
import logging
import re
import sys
import time
from collections.abc import Callable
from functools import partial
from inspect import iscoroutinefunction
from typing import Any

import ordinary_handlers
from ordinary_handlers import Shop, run_task

import rrmq
from rrmq.testing import run_handler

TIMEOUT = 60
Json = dict[str, Any]
Handler = Callable[..., Any]


def run_straight(url: str, play: Json, handler: Handler, shop: Shop, body: Json) -> object:
    async def run_async(id: str) -> object:
        async with rrmq.connect_async(url) as client:
            client.topic(play["name"]).start(partial(handler, shop=shop), idle=TIMEOUT)
            return await client.topic(play["name"]).wait_for(id, timeout=TIMEOUT)

    with rrmq.connect(url) as client:
        topic = client.topic(play["name"])
        id = topic.publish(body).id
        if signal := play.get("signal"):
            topic.signal(id, signal["name"], signal["payload"])
        client.topic(shop.tasks).start(partial(run_task, shop=shop))
        if iscoroutinefunction(handler):
            return asyncio.run(run_async(id))
        topic.start(partial(handler, shop=shop), idle=TIMEOUT)
        return topic.wait_for(id, timeout=TIMEOUT)


def run_resuming(play: Json, handler: Handler, shop: Shop, body: Json) -> object:
    runs = 0

    def pass_time(_: object, call_next: Callable[[], object]) -> object:
        # `run_handler` skips a sleep without moving the clock that the handler reads.
        nonlocal runs
        if (runs := runs + 1) > 1:
            time.sleep(max(0, body["dueAt"] - time.time()))
        return call_next()

    outcome = run_handler(
        partial(handler, shop=shop),
        body,
        resume=True,
        max_failures=3,
        middleware=[pass_time] if "dueInMs" in play else [],
        signals={signal["name"]: signal["payload"]} if (signal := play.get("signal")) else {},
        children={shop.tasks: partial(run_task, shop=shop)},
    )
    if outcome.state == "dead":
        raise AssertionError(outcome.reason)
    return outcome.result


def run(url: str, play: Json) -> Json:
    handler = getattr(ordinary_handlers, re.sub("[A-Z]", r"_\g<0>", play["handler"]).lower())
    body = {"dueAt": time.time() + play.get("dueInMs", 0) / 1000}
    shop = Shop(play["databaseUrl"], play["api"], play["tasks"])
    try:
        start = run_resuming if play["resume"] else partial(run_straight, url)
        return {"result": start(play, handler, shop, body)}
    except rrmq.JobFailed as error:
        return {"reason": error.reason}
    except AssertionError as error:
        return {"reason": str(error)}
    finally:
        shop.db.close()


if __name__ == "__main__":
    # Many of the handlers fail on purpose.
    logging.disable()
    for line in sys.stdin:
        print(json.dumps(run(sys.argv[1], json.loads(line))), flush=True)
