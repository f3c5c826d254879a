"""Plays the races of a handler's run in a fixed order, with a consumer that sends no request."""

import gc
import weakref
from collections.abc import Iterator

import pytest

import rrmq
from rrmq._consuming.batches.limits import BatchLimits
from rrmq._consuming.consumer import Consumer
from rrmq._consuming.handler_run import HandlerRun
from rrmq._handlers.settlements import Settlement
from rrmq._messages.codec import TopicCodec
from rrmq._messages.delivery import Delivery, Origin
from rrmq.testing._execution import IdleConsumer

SHAPES = {"single": None, "batch": BatchLimits(3, 0, False), "ordered": BatchLimits(3, 0, True)}


@pytest.fixture
def consumer(offline: rrmq.Topic, shape: str) -> Iterator[Consumer]:
    codec = TopicCodec(offline.name)
    consumer = IdleConsumer(offline._transport, codec, {"job_timeout": 60}, 1, list, batch=SHAPES[shape])
    yield consumer
    consumer.stop()


def start(consumer: Consumer, shape: str) -> HandlerRun:
    origin = Origin(is_ordered=shape == "ordered")
    fields = {"id": "1-1", "token": "token"}
    jobs = [Delivery(fields, at, None, False, None, 0, 0, None, origin) for at in range(3)]
    with consumer.slots.lock:
        run = HandlerRun(consumer, jobs[:1] if shape == "single" else jobs, is_queued=False)
        consumer.leases.held.update(run.deliveries)
    return run


def list_sent(consumer: Consumer) -> str:
    return " ".join(each.kind for each in consumer.leases.settler.unsent)


@pytest.mark.parametrize(
    ("shape", "events", "sent"),
    [
        ("single", "end", "release"),
        ("single", "ack timeout stop end", "ack"),
        ("single", "timeout ack stop end", "nack"),
        ("single", "stop timeout ack end", "release"),
        ("single", "lose timeout stop end", ""),
        ("batch", "ack timeout end", "ack nack nack"),
        ("batch", "lose stop timeout end", "release release"),
        ("ordered", "timeout end", "nack release release"),
        ("ordered", "ack timeout end", "ack nack release"),
        ("ordered", "lose timeout end", "release release release"),
    ],
)
@pytest.mark.parametrize("kill_after", [None, 0])
def test_the_first_event_decides_each_job(
    consumer: Consumer,
    monkeypatch: pytest.MonkeyPatch,
    shape: str,
    events: str,
    sent: str,
    kill_after: int | None,
) -> None:
    monkeypatch.setattr(consumer.observer, "kill_after", kill_after)
    run = start(consumer, shape)
    actions = {
        "ack": lambda: consumer.leases.conclude(Settlement(run.deliveries[0], "ack")),
        "lose": lambda: consumer.leases.lose(run.deliveries[0], "lease-lost"),
        "timeout": run.time_out,
        "stop": run.interrupt,
        "end": run.end,
    }
    for event in events.split():
        actions[event]()
    assert list_sent(consumer) == sent
    assert (run.state, consumer.slots.count_free(), consumer.leases.orders) == ("ended", 1, {})


@pytest.mark.parametrize("shape", SHAPES)
def test_a_timeout_under_a_supervisor_waits_for_the_end_of_a_hung_handler(
    consumer: Consumer, monkeypatch: pytest.MonkeyPatch, shape: str
) -> None:
    monkeypatch.setattr(consumer.observer, "kill_after", 0)
    run = start(consumer, shape)
    consumer.dispatcher.timeout.enforce(run.started_at + 100)
    assert (run.state, consumer.slots.count_free(), list_sent(consumer)) == ("hung", 1, "")
    run.end()
    assert list_sent(consumer).startswith("nack")
    assert not consumer.slots.hung


@pytest.mark.parametrize("shape", ["single"])
def test_an_idle_run_gets_the_next_free_slot(consumer: Consumer, shape: str) -> None:
    idle = start(consumer, shape)
    idle.move_to("idle")
    other = start(consumer, shape)
    assert not idle.request_slot()
    other.end()
    assert (idle.state, consumer.slots.running, consumer.slots.idle) == ("running", {idle}, set())


@pytest.mark.parametrize("shape", SHAPES)
def test_an_ended_run_is_freed_without_the_garbage_collector(consumer: Consumer, shape: str) -> None:
    run = start(consumer, shape)
    reference = weakref.ref(run)
    gc.disable()
    try:
        run.end()
        del run
        assert reference() is None
    finally:
        gc.enable()
