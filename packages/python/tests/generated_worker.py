"""A worker whose jobs are the programs of `packages/client/test/support/generated-handlers/program.ts`.

`python-sample.ts`, in the same directory, starts it and judges the lines of JSON that it prints. Both engines
share one interpreter. On a thread, its coroutines block instead of yielding, so they need no event loop.
"""

import asyncio
import contextvars
import itertools
import json
import os
import sys
import threading
import time
from collections.abc import Awaitable, Callable, Coroutine
from concurrent import futures
from dataclasses import dataclass, replace
from random import Random
from typing import Annotated, Any

from pydantic import Field

import rrmq

Json = dict[str, Any]
Work = Coroutine[Any, Any, str]

# The timeout of a signal that arrives in time, and that of a `hung` step.
DAY_SECONDS = 86_400
HANG_SECONDS = 0.2
LAST_STEPS = ("last1", "last2")
PAYLOAD = Annotated[str, Field(pattern="-payload$")]

output_lock = threading.Lock()
run_numbers = itertools.count(1)
# The event loop holds only weak references to tasks.
tasks: set[asyncio.Task[str]] = set()


class WorkError(Exception):
    pass


def describe(error: Exception) -> str:
    return f"threw WorkError {error}" if isinstance(error, WorkError) else f"threw {type(error).__name__}"


def finish(work: Work) -> str:
    """Runs a coroutine that never yields."""
    try:
        work.send(None)
    except StopIteration as stop:
        return str(stop.value)
    raise AssertionError("A coroutine has yielded on a thread.")


@dataclass(frozen=True)
class Scope:
    # Makes the names in a loop unique.
    suffix: str = ""
    limiter: asyncio.Semaphore | None = None
    # The calls that can follow the current statement, which the guard of an added step must name.
    later: tuple[str, ...] = ()

    def followed_by(self, *parts: Any) -> "Scope":
        return replace(self, later=(*list_calls(list(parts), self.suffix), *self.later))

    def repeating(self, body: list[Json], index: int, times: int) -> "Scope":
        rest = (name for at in range(index + 1, times) for name in list_calls(body, f"{self.suffix}.{at}"))
        return replace(self, suffix=f"{self.suffix}.{index}", later=(*rest, *self.later))


def list_calls(part: Any, suffix: str) -> list[str]:
    """Returns the names of the durable calls in a part of a program."""
    match part:
        case [*parts]:
            return [name for each in parts for name in list_calls(each, suffix)]
        case {"kind": "step" | "child" | "sleep" | "signal", "name": name}:
            return [name + suffix]
        case {"kind": "queue", "name": name, "arrivals": arrivals, "body": body}:
            waits = [f"{name}{suffix}#{at + 1}" for at in range(len(arrivals))]
            return [*waits, *list_calls({"kind": "loop", "times": len(arrivals), "body": body}, suffix)]
        case {"kind": "loop", "times": times, "body": body}:
            return [name for at in range(times) for name in list_calls(body, f"{suffix}.{at}")]
        case {"kind": _}:
            race = [part["name"] + suffix] if part.get("records") == "always" else []
            return [*race, *list_calls(list(part.values()), suffix)]
    return []


class Run:
    """One call of the handler. Each statement gets the value of the previous one, and returns its own."""

    def __init__(self, job: Any, setup: Json) -> None:
        self.job = job
        self.is_threaded = setup["engine"] == "threads"
        self.children: str = setup["children"]
        self.is_strict: bool = setup["options"].get("strict_steps", True)
        # With strict steps, the second restart rolls the deploy back, and the third one repeats it.
        is_rolled_back = self.is_strict and setup["restarts"] == 2
        self.is_deployed: bool = job.body["deploys"] and setup["restarts"] > 0 and not is_rolled_back
        self.id = f"{setup['restarts']}.{next(run_numbers)}"
        # The number of results and decisions that the run has reported.
        self.seen = 0

    async def handle(self) -> str:
        self.report("starts")
        if self.job.body["listens"]:
            self.spawn(self.signal("stop", None))
        values = ["start"]
        try:
            body, scope = self.job.body["body"], Scope(later=LAST_STEPS)
            for at, statement in enumerate(body):
                values.append(await self.perform(statement, values[-1], scope.followed_by(body[at + 1 :])))
        except Exception as error:
            self.report("throws", value=describe(error))
            # One retry of the job is enough to see what it repeats.
            if self.job.attempt > 1:
                raise rrmq.Reject("The program threw again.") from error
            raise
        await self.replay()
        self.report("returns", value=" ".join(values))
        return " ".join(values)

    async def replay(self) -> None:
        """Acts on all decisions and snoozes, so that further runs must repeat them, whatever the timing."""
        performed: list[str] = []

        def work(name: str, seen: int) -> None:
            self.report("performs", name, "1", seen=seen)
            performed.append(name)

        for name in LAST_STEPS:
            await self.resolve(self.job.step(name, work, name, self.seen))
            if performed:
                raise rrmq.Snooze(0)

    def report(self, kind: str, name: str = "", value: str = "", **fields: object) -> None:
        with output_lock:
            self.seen += kind in ("receives", "decides")
            line = {"job": self.job.body["index"], "run": self.id, "seen": self.seen}
            print(json.dumps({**line, "kind": kind, "name": name, "value": value, **fields}), flush=True)

    def pick_seconds(self, *seed: object, most: float = 0.3) -> float:
        """Returns a duration that is equally likely to have each order of magnitude."""
        return float(most * 0.01 ** Random(f"{self.job.body['seed']}{seed}").random())

    async def resolve(self, value: Any) -> str:
        return str(value if self.is_threaded else await value)

    async def pause(self, seconds: float) -> None:
        await self.resolve((time.sleep if self.is_threaded else asyncio.sleep)(seconds))

    def spawn(self, work: Work) -> Any:
        if self.is_threaded:
            pool = futures.ThreadPoolExecutor(1)
            future = pool.submit(contextvars.copy_context().run, finish, work)
            pool.shutdown(wait=False)
            return future
        task = asyncio.create_task(work)
        tasks.add(task)
        task.add_done_callback(tasks.discard)
        return task

    async def join(self, branch: Any) -> str:
        return str(branch.result() if self.is_threaded else await branch)

    async def settle(self, branch: Any) -> str:
        try:
            return await self.join(branch)
        except Exception as error:
            return describe(error)

    async def observe(self, kind: str, name: str, work: Awaitable[str]) -> str:
        try:
            value = await work
        except Exception as error:
            self.report(kind, name, describe(error))
            raise
        self.report(kind, name, value)
        return value

    async def block(self, block: list[Json], value: str, scope: Scope) -> str:
        for at, statement in enumerate(block):
            value = await self.perform(statement, value, scope.followed_by(block[at + 1 :]))
        return value

    async def perform(self, op: Json, value: str, scope: Scope) -> str:
        name = op.get("name", "") + scope.suffix
        match op["kind"]:
            case "step" | "child" | "sleep" | "signal":
                # Each run delays other calls, so a resumed run makes them in another order.
                if (seconds := self.pick_seconds(name, self.id, "delay", most=0.1)) > 0.01:
                    await self.pause(seconds)
                self.report("calls", name, statement={**op, "body": []})
                return await self.observe("receives", name, self.call(op, name, scope))
            case "io":
                await self.pause(self.pick_seconds(name, self.id, most=0.1))
            case "progress":
                self.job.progress(name)
            case "change":
                await self.change(op, value, scope.followed_by(op.get("next")))
            case "parallel":
                return await self.parallel(op, name, value, scope)
            case "timeout":
                # Nothing records an ordinary timer, so it either fires at once in every run, or never.
                body = self.spawn(self.block(op["body"], value, scope))
                is_late = self.pick_seconds(name, most=1) < 0.1
                return await (self.perform(op["ifLate"], "late", scope) if is_late else self.join(body))
            case "helper":
                helper = self.spawn(self.block(op["helper"], value, scope))
                return f"{await self.block(op['body'], value, scope)}+{await self.join(helper)}"
            case "limited":
                assert scope.limiter
                async with scope.limiter:
                    return await self.block(op["body"], value, scope)
            case "loop":
                for index in range(op["times"]):
                    value = await self.block(
                        op["body"], value, scope.repeating(op["body"], index, op["times"])
                    )
            case "try":
                return await self.attempt(op, value, scope)
            case "queue":
                return await self.read_queue(op, name, value, scope)
            case kind:
                os.write(2, f'The statement "{kind}" is unknown.\n'.encode())
                os._exit(1)
        return await self.perform(op["next"], value, scope) if "next" in op else value

    async def change(self, op: Json, value: str, scope: Scope) -> None:
        if not (self.is_deployed and self.is_strict):
            await self.block(op["after" if self.is_deployed else "before"], value, scope)
            return
        guards: Json = {"before": {"removed": True}, "after": {"before": scope.later}}
        for version, options in guards.items():
            for each in op[version]:
                verdict = self.job.guard(each["name"] + scope.suffix, **options)
                if verdict if self.is_threaded else await verdict:
                    await self.perform(each, value, scope)

    async def call(self, op: Json, name: str, scope: Scope) -> str:
        if op["kind"] == "step":
            return await self.step(op, name, scope)
        if op["kind"] == "sleep":
            return await self.resolve(self.job.sleep(name, self.pick_seconds(name)))
        if op["kind"] == "signal":
            return await self.signal(name, op["arrival"])
        body = {"job": self.job.body["index"], "run": self.id, "seen": self.seen, "name": name}
        return await self.resolve(self.job.call(name, self.children, {**body, "fails": op["fails"]}))

    async def signal(self, name: str, arrival: str | None) -> str:
        timeout = {"timely": DAY_SECONDS, "too-late": self.pick_seconds(name)}.get(arrival or "")
        try:
            return await self.resolve(self.job.wait_for_signal(name, timeout))
        except rrmq.SignalTimeout:
            return "None"

    async def step(self, op: Json, name: str, scope: Scope) -> str:
        seen, has_policy, hangs = self.seen, "maxFailures" in op, op["pace"] == "hung"

        async def work() -> str:
            attempt = self.job.step_attempt
            # A step that uses up its attempts also fails when a snooze gives it another one.
            fails = attempt <= op["failures"] or op["failures"] >= op.get("maxFailures", 1)
            self.report("performs", name, str(attempt), seen=seen)
            while hangs and fails and not self.job.cancelled:
                await self.pause(0.05)
            try:
                inner = await self.block(op["body"], "", scope)
                if op["pace"] == "slow":
                    await self.pause(self.pick_seconds(name, self.id))
                if fails and not hangs:
                    raise WorkError(name)
            except Exception as error:
                if op["body"]:
                    self.report("throws", name, describe(error))
                raise
            # Each call of the function has its own result.
            self.report("produces", name, result := f"{name}@{self.id}({inner})")
            return result

        backoff = self.pick_seconds(name, "backoff")
        policy = rrmq.StepPolicy(
            max_failures=op.get("maxFailures"),
            backoff_initial=backoff,
            backoff_max=backoff,
            timeout=HANG_SECONDS if hangs else None,
        )
        function: Callable[[], object] = (lambda: finish(work())) if self.is_threaded else work
        return await self.resolve(
            (self.job.with_policy(policy) if has_policy else self.job).step(name, function)
        )

    async def read_queue(self, op: Json, queue: str, value: str, scope: Scope) -> str:
        for done, arrival in enumerate(op["arrivals"]):
            name = f"{queue}#{done + 1}"
            timeout = self.pick_seconds(name) if arrival == "too-late" else DAY_SECONDS
            self.report("calls", name, statement={**op, "name": queue, "body": []})
            loop = self.job.signals(queue, timeout, schema=PAYLOAD)
            payload = self.resolve(next(loop, None) if self.is_threaded else anext(loop, None))
            value = await self.observe("receives", name, payload)
            if value != "None":
                waits = (f"{queue}#{at + 1}" for at in range(done + 1, len(op["arrivals"])))
                inner = replace(scope, later=(*waits, *scope.later))
                value = await self.block(
                    op["body"], value, inner.repeating(op["body"], done, len(op["arrivals"]))
                )
        return value

    async def parallel(self, op: Json, name: str, value: str, scope: Scope) -> str:
        inner = scope.followed_by({**op, "branches": []})
        if "limit" in op:
            inner = replace(inner, limiter=asyncio.Semaphore(op["limit"]))

        async def run_branch(index: int, block: list[Json]) -> str:
            return f"{index}:{await self.block(block, value, inner)}"

        branches = [self.spawn(run_branch(*each)) for each in enumerate(op["branches"])]
        try:
            is_recorded = op.get("records") == "always"
            combined = self.race(name, branches) if is_recorded else self.combine(op["combinator"], branches)
            result = await self.observe("decides", name, combined)
        finally:
            for each in branches if op["joins"] else ():
                await self.settle(each)
        return await self.block(
            op["ifFirst" if result.startswith("0:") else "otherwise"], f"[{result}]", scope
        )

    async def race(self, name: str, branches: list[Any]) -> str:
        return str((await self.job.race(name, {str(key): each for key, each in enumerate(branches)})).value)

    async def combine(self, combinator: str, branches: list[Any]) -> str:
        if combinator == "allSettled":
            return ",".join([await self.settle(each) for each in branches])
        if self.is_threaded:
            # Like `pool.map`, this raises the error of the first branch, and not the earliest error.
            return ",".join([await self.join(each) for each in branches])
        if combinator == "all":
            return ",".join(await asyncio.gather(*branches))
        finished: asyncio.Queue[asyncio.Task[str]] = asyncio.Queue()
        for each in branches:
            each.add_done_callback(finished.put_nowait)
        for _ in branches[1:] if combinator == "any" else ():
            if (first := await finished.get()).exception() is None:
                return first.result()
        return (await finished.get()).result()

    async def attempt(self, op: Json, value: str, scope: Scope) -> str:
        inner = scope.followed_by(op["cleanup"])
        try:
            return await self.block(op["body"], value, inner.followed_by(op.get("onError")))
        except Exception as error:
            if "onError" not in op:
                raise
            value = await self.block(op["onError"], f"caught {describe(error)}", inner)
            if op["rethrows"]:
                raise
            return value
        finally:
            await self.block(op["cleanup"], "cleanup", scope)


def exit_with_parent() -> None:
    sys.stdin.read()
    os._exit(1)


def main(setup: Json) -> None:
    threading.Thread(target=exit_with_parent, daemon=True).start()

    async def handle(job: rrmq.AsyncJob) -> str:
        return await Run(job, setup).handle()

    async def consume() -> None:
        await rrmq.connect_async(setup["url"]).topic(setup["topic"]).consume(handle, **setup["options"])

    if setup["engine"] == "threads":
        topic = rrmq.connect(setup["url"]).topic(setup["topic"])
        topic.consume(lambda job: finish(Run(job, setup).handle()), **setup["options"])
    else:
        asyncio.run(consume())
    os._exit(0)


if __name__ == "__main__":
    main(json.loads(sys.argv[1]))
