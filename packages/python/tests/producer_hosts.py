"""Programs that publish in unusual processes. Run one as `producer_hosts.py NAME URLS TOPIC`."""

import asyncio
import atexit
import importlib
import os
import sys
import threading
from collections.abc import Callable
from contextlib import suppress
from typing import Any

NAME, URLS, TOPIC = sys.argv[1:]


def patch(**options: bool) -> None:
    importlib.import_module("gevent.monkey").patch_all(**options)


if NAME == "gevent_before_import":
    patch()

import rrmq  # noqa: E402

client = rrmq.connect(URLS)
topic = client.topic(TOPIC)
async_client = rrmq.connect_async(URLS)
async_topic = async_client.topic(TOPIC)


@async_topic.task(name="ship")
async def ship(order: int) -> None: ...


# A type checker would expect these calls to be awaited.
enqueue: Any = ship.enqueue


def use_every_call() -> None:
    topic.signal(topic.publish(1).id, "go")
    topic.publish_many([2])
    enqueue(4)
    with suppress(rrmq.RrmqError):
        topic.publish_and_wait(3, timeout=0.01)


def use_greenlets() -> None:
    gevent: Any = importlib.import_module("gevent")
    # The greenlet that waits must not block the others.
    waiting = gevent.spawn(topic.wait_for, topic.publish(0).id)
    gevent.joinall([gevent.spawn(topic.publish, each) for each in range(100)], raise_error=True)
    assert all(gevent.spawn(enqueue, each).get().id for each in range(5))
    gevent.get_hub().threadpool.apply(topic.publish, (0,))
    assert not waiting.ready()
    waiting.kill()
    use_every_call()
    client.close()
    assert asyncio._get_running_loop() is None


def gevent_beside_a_loop() -> None:
    async def view() -> None:
        await ship.enqueue(0)
        await ship.aenqueue(0)
        try:
            await async_topic.publish(0)
        except RuntimeError as error:
            assert "rrmq.connect()" in str(error)
        # These greenlets see the running loop, which is not theirs.
        greenlets = [gevent.spawn(enqueue, each) for each in range(5)]
        while not all(each.ready() for each in greenlets):
            await asyncio.sleep(0.01)
        await async_client.close()

    patch()
    gevent: Any = importlib.import_module("gevent")
    asyncio.run(view())


def gevent_before_import() -> None:
    use_greenlets()


def gevent_after_use() -> None:
    topic.publish(0)
    patch()
    use_greenlets()


def gevent_without_threads() -> None:
    patch(thread=False)
    use_greenlets()
    asyncio.run(ship.aenqueue(0))


def gevent_like_grequests() -> None:
    async def view() -> None:
        # Each client looks up the host name again.
        for number in range(3):
            async with rrmq.connect_async(URLS) as own:
                task = own.topic(TOPIC).task(name=f"ship-{number}")(ship.func)
                turns: list[int] = []
                asyncio.get_running_loop().call_soon(turns.append, 1)
                await task.aenqueue(0)
                assert turns
        # These greenlets see the running loop, which is not theirs.
        gevent.joinall([gevent.spawn(enqueue, each) for each in range(5)], raise_error=True)

    patch(thread=False, select=False)
    gevent: Any = importlib.import_module("gevent")
    asyncio.run(view())


def no_thread() -> None:
    use_every_call()
    client.close()
    assert threading.active_count() == 1


def after_main_thread() -> None:
    def work() -> None:
        threading.main_thread().join()
        use_every_call()
        asyncio.run(async_topic.publish(4))

    threading.Thread(target=work).start()


def at_exit() -> None:
    atexit.register(client.close)
    atexit.register(use_every_call)


def several_loops_and_exit() -> None:
    for each in range(2):
        asyncio.run(async_topic.publish(each))
    atexit.register(lambda: asyncio.run(rrmq.connect_async(URLS).topic(TOPIC).publish(2)))


def in_child(work: Callable[[], object]) -> None:
    if (pid := os.fork()) == 0:
        try:
            work()
            client.close()
            os._exit(0)
        finally:
            os._exit(1)
    assert os.waitpid(pid, 0)[1] == 0


def fork_during_requests() -> None:
    def wait() -> None:
        with suppress(rrmq.RrmqError):
            topic.wait_for(delayed.id)

    delayed = topic.publish(0, delay=3600)
    asyncio.run(async_topic.publish(0, delay=3600))
    worker = topic.start(lambda job: None)
    for _ in range(130):  # These threads occupy every connection for waits.
        threading.Thread(target=wait, daemon=True).start()
    in_child(lambda: topic.publish_and_wait(1))
    in_child(lambda: asyncio.run(async_topic.publish_and_wait(2)))
    topic.publish(3)
    worker.stop()


globals()[NAME]()
