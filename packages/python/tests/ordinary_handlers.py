"""Handlers as users of Celery write them before they have read the manual.

A name that ends in `_fixed` is the same handler after its author has followed the advice. The TypeScript twin
and the expectations are in `client/test/e2e/ordinary-handlers`.
"""

import asyncio
import time
from collections import Counter
from dataclasses import dataclass
from datetime import datetime, timedelta, timezone
from decimal import Decimal
from itertools import count
from typing import Any
from uuid import uuid4

import psycopg
import requests

import rrmq
from rrmq import AsyncJob, Job

# `run_handler` lets a shorter sleep end in real time, and the handler then continues in place.
LONG_SECONDS = 1

# The provider is on loopback, so a proxy in the environment must not apply.
http = requests.Session()
http.trust_env = False


class Shop:
    """One order, one user and four items, as in `test-support/src/handler-rules/shop.ts`."""

    def __init__(self, database_url: str, api: str, tasks: str) -> None:
        self.db = psycopg.connect(database_url, autocommit=True)
        self.api = api
        self.tasks = tasks

    def rows(self, sql: str, *values: object) -> list[Any]:
        cursor = self.db.execute(sql, values or None)
        return cursor.fetchall() if cursor.description else []

    def value(self, sql: str) -> Any:
        return next((row[0] for row in self.rows(sql)), None)

    def send(self, effect: str) -> None:
        """Stands for an effect that cannot be taken back, such as an email."""
        self.rows("INSERT INTO effects (effect) VALUES (%s)", effect)


def run_task(job: Job, shop: Shop) -> object:
    """The handler of all children."""
    action, id = job.body["do"], job.body["id"]
    if action == "renew":
        return {"until": shop.value("SELECT placed_at FROM orders")}
    if action == "ship" and id == 2:
        raise rrmq.Reject("The address is invalid")
    shop.send(f"{action} {id}")
    # An update moves its row, so a query without `ORDER BY` then has another order.
    if id % 2:
        shop.rows("UPDATE items SET synced = true WHERE id = %s", id)
    return id * 10


def post(url: str, **options: Any) -> Any:
    response = http.post(url, timeout=30, **options)
    response.raise_for_status()
    return response.json()


def is_exported(shop: Shop) -> bool:
    return bool(post(f"{shop.api}/export")["isDone"])


def get_rate(shop: Shop) -> int:
    return int(post(f"{shop.api}/rates")["rate"])


def list_ids(shop: Shop, clauses: str = "") -> list[int]:
    return [id for (id,) in shop.rows(f"SELECT id FROM items {clauses}")]


def sync_item(shop: Shop, id: int) -> None:
    shop.send(f"sync {id}")
    shop.rows("UPDATE items SET synced = true WHERE id = %s", id)


# Status checks


def pack_and_ship(job: Job, shop: Shop) -> str:
    job.step("pack", shop.rows, "UPDATE orders SET status = 'packed'")
    job.sleep("pickup", 0.01)
    job.step("ship", shop.send, "ship")
    return "shipped"


def ship_if_paid(job: Job, shop: Shop) -> str:
    if shop.value("SELECT status FROM orders") != "paid":
        return "skipped"
    return pack_and_ship(job, shop)


def ship_if_paid_fixed(job: Job, shop: Shop) -> str:
    is_new = job.guard("status", before="pack")
    if is_new and job.step("status", shop.value, "SELECT status FROM orders") != "paid":
        return "skipped"
    return pack_and_ship(job, shop)


def send_invoice(shop: Shop) -> str:
    shop.send("invoice")
    shop.rows("UPDATE users SET invoiced = true")
    return "sent"


def invoice_once(job: Job, shop: Shop) -> object:
    if shop.value("SELECT invoiced FROM users"):
        return "skipped"
    return job.step("invoice", send_invoice, shop)


def invoice_once_fixed(job: Job, shop: Shop) -> object:
    if job.guard("check", before="invoice") and job.step("check", shop.value, "SELECT invoiced FROM users"):
        return "skipped"
    return job.step("invoice", send_invoice, shop)


def drip_until_unsubscribed(job: Job, shop: Shop) -> None:
    for day in (1, 2, 3):
        if not shop.value("SELECT subscribed FROM users"):
            return
        job.step(f"mail {day}", post, f"{shop.api}/newsletter")
        job.sleep(f"wait {day}", 0.01)


def drip_until_unsubscribed_fixed(job: Job, shop: Shop) -> None:
    for day in (1, 2, 3):
        if not shop.value("SELECT subscribed FROM users"):
            job.ack()
            return
        job.step(f"mail {day}", post, f"{shop.api}/newsletter")
        job.sleep(f"wait {day}", 0.01)


def pay(job: Job, shop: Shop, credits: int) -> None:
    if credits:
        job.step("use credit", shop.rows, "UPDATE users SET credits = 0")
    else:
        job.step("charge", post, f"{shop.api}/charge")
    job.step("receipt", shop.send, "receipt")


def pay_with_credit(job: Job, shop: Shop) -> None:
    pay(job, shop, shop.value("SELECT credits FROM users"))


def pay_with_credit_fixed(job: Job, shop: Shop) -> None:
    is_new = job.guard("credits", before="use credit")
    pay(job, shop, job.step("credits", shop.value, "SELECT credits FROM users") if is_new else 1)


def ask_for_review(job: Job, shop: Shop) -> None:
    job.sleep("wait", 0.01)
    if shop.value("SELECT status FROM orders") == "paid":
        job.step("ask", shop.send, "review")


# Polling


def poll_between_sleeps(job: Job, shop: Shop) -> None:
    for number in count():
        if is_exported(shop):
            break
        job.sleep(f"wait {number}", 0.01)
    job.step("notify", shop.send, "ready")


async def poll_and_return(job: AsyncJob, shop: Shop) -> str:
    for number in range(10):
        if await asyncio.to_thread(is_exported, shop):
            return "done"
        await job.sleep(f"wait {number}", 0.01)
    return "late"


def poll_in_steps(job: Job, shop: Shop) -> int:
    number = 0
    while not job.step(f"poll {number}", is_exported, shop):
        job.sleep(f"wait {number}", 0.01)
        number += 1
    return number


def poll_by_retrying(job: Job, shop: Shop) -> None:
    def poll() -> None:
        if not is_exported(shop):
            raise RuntimeError("The export is not ready")

    job.step("poll", poll)
    job.step("notify", shop.send, "ready")


# Times and dates


def remind_when_due(job: Job, shop: Shop) -> None:
    if (left := job.body["dueAt"] - time.time()) > 0:
        job.sleep("until due", left)
    job.step("remind", shop.send, "reminder")


def sleep_until_due(job: Job, shop: Shop) -> None:
    job.step("confirm", shop.send, "confirmation")
    job.sleep("until due", max(0, job.body["dueAt"] - time.time()))
    job.step("remind", shop.send, "reminder")


def name_step_by_request_id(job: Job, shop: Shop) -> None:
    job.step(f"charge {uuid4()}", post, f"{shop.api}/charge")


def name_step_by_request_id_fixed(job: Job, shop: Shop) -> None:
    job.step(f"charge {job.step('request ID', uuid4).hex}", post, f"{shop.api}/charge")


def refuse_late_return(job: Job, shop: Shop) -> str:
    if job.step("load", shop.value, "SELECT placed_at FROM orders") < datetime.now(timezone.utc):
        return "too late"
    job.step("refund", shop.send, "refund")
    return "refunded"


@dataclass
class Order:
    status: str
    total: Decimal
    placed_at: datetime


def load_order(shop: Shop) -> Order:
    return Order(*shop.rows("SELECT * FROM orders")[0])


def compute_due_date(job: Job, shop: Shop) -> None:
    due = job.step("load", load_order, shop).placed_at + timedelta(days=30)
    job.step("invoice", shop.send, f"due {due.astimezone(timezone.utc):%Y-%m-%d}")


def read_date_from_child(job: Job, shop: Shop) -> object:
    renewal: Any = job.call("renew", shop.tasks, {"do": "renew", "id": 1})
    return renewal["until"].year


# Money and other values


def double_the_total(job: Job, shop: Shop) -> None:
    total = job.step("total", shop.value, "SELECT total FROM orders")
    job.step("charge", shop.send, f"charge {total * 2}")


def count_by_seller(job: Job, shop: Shop) -> object:
    counts = job.step("count", lambda: Counter(seller for (seller,) in shop.rows("SELECT seller FROM items")))
    return counts.get(1, 0)


def mail_each_seller_once(job: Job, shop: Shop) -> None:
    sellers = job.step("sellers", lambda: set(shop.rows("SELECT seller FROM items")))
    for seller in range(3):
        if (seller,) in sellers:
            job.step(f"mail {seller}", shop.send, f"mail {seller}")


def upload_rendered_file(job: Job, shop: Shop) -> None:
    file = job.step("render", lambda: b"%PDF")
    job.step("upload", shop.send, f"upload {file.hex()}")


def return_query_result(job: Job, shop: Shop) -> None:
    job.step("save", shop.db.execute, "INSERT INTO effects (effect) VALUES ('save')")
    job.step("notify", shop.send, "saved")


# Queries and fan-outs


def save_prices(job: Job, shop: Shop, ids: list[int]) -> object:
    prices: list[Any] = job.call_many("price", shop.tasks, [{"do": "price", "id": id} for id in ids])

    def save() -> None:
        for price, id in zip(prices, ids, strict=True):
            shop.rows("UPDATE items SET price = %s WHERE id = %s", price, id)

    job.step("save", save)
    return shop.value("SELECT json_agg(price ORDER BY id) FROM items")


def price_all_items(job: Job, shop: Shop) -> object:
    return save_prices(job, shop, list_ids(shop))


def price_unsynced_items(job: Job, shop: Shop) -> object:
    return save_prices(job, shop, list_ids(shop, "WHERE NOT synced ORDER BY id"))


def price_unsynced_items_fixed(job: Job, shop: Shop) -> object:
    return save_prices(job, shop, job.step("list", list_ids, shop, "WHERE NOT synced ORDER BY id"))


def sign_urls() -> list[dict[str, object]]:
    return [{"do": "price", "id": id, "url": uuid4().hex} for id in (1, 2)]


def fan_out_signed_urls(job: Job, shop: Shop) -> object:
    return job.call_many("price", shop.tasks, sign_urls())


def fan_out_signed_urls_fixed(job: Job, shop: Shop) -> object:
    return job.call_many("price", shop.tasks, sign_urls(), identity=lambda body: body["id"])


def sync_each_item(job: Job, shop: Shop) -> None:
    for id in list_ids(shop, "ORDER BY id"):
        job.step(f"sync {id}", sync_item, shop, id)


def sync_unsorted_items(job: Job, shop: Shop) -> None:
    for id in list_ids(shop):
        job.step(f"sync {id}", sync_item, shop, id)


def sync_unsorted_items_fixed(job: Job, shop: Shop) -> None:
    for id in job.step("list", list_ids, shop):
        job.step(f"sync {id}", sync_item, shop, id)


def sync_in_pages(job: Job, shop: Shop) -> int:
    after = 0
    while ids := job.step(f"page {after}", list_ids, shop, f"WHERE id > {after} ORDER BY id LIMIT 3"):
        job.step(f"sync {after}", shop.send, f"sync {' '.join(map(str, ids))}")
        after = max(ids)
    return after


async def load_in_parallel(job: AsyncJob, shop: Shop) -> None:
    status, credits = await asyncio.gather(
        job.step("order", asyncio.to_thread, shop.value, "SELECT status FROM orders"),
        job.step("user", asyncio.to_thread, shop.value, "SELECT credits FROM users"),
    )
    await job.step("report", shop.send, f"{status} {credits}")


def call_child_per_item(job: Job, shop: Shop) -> object:
    ids = list_ids(shop, "WHERE id < 3 ORDER BY id")
    return sum(job.call(f"price {id}", shop.tasks, {"do": "price", "id": id}) for id in ids)


async def report_failed_children(job: AsyncJob, shop: Shop) -> None:
    ids = list_ids(shop)
    bodies = [{"do": "ship", "id": id} for id in ids]
    outcomes: list[Any] = await job.call_many("ship", shop.tasks, bodies, return_exceptions=True)
    failed = [str(id) for id, each in zip(ids, outcomes, strict=True) if isinstance(each, Exception)]
    await job.step("report", shop.send, f"failed {' '.join(failed)}")


# Cleanup and compensation


def unlock_in_finally(job: Job, shop: Shop) -> object:
    job.step("lock", shop.send, "lock")
    try:
        job.sleep("wait", 0.01)
        return job.step("convert", get_rate, shop)
    finally:
        job.step("unlock", shop.send, "unlock")


def unlock_after_request(job: Job, shop: Shop) -> None:
    job.step("lock", shop.send, "lock")
    try:
        job.step("convert", shop.send, f"convert {get_rate(shop)}")
    finally:
        job.step("unlock", shop.send, "unlock")


def unlock_after_request_fixed(job: Job, shop: Shop) -> None:
    job.step("lock", shop.send, "lock")
    try:
        job.step("convert", shop.send, f"convert {job.step('rate', get_rate, shop)}")
    finally:
        job.step("unlock", shop.send, "unlock")


def refund_failed_step(job: Job, shop: Shop) -> None:
    charge = job.step("charge", post, f"{shop.api}/charge")
    try:
        job.step("ship", post, f"{shop.api}/carrier")
    except Exception:
        job.step("refund", shop.send, f"refund {charge['id']}")
        raise


def refund_failed_child(job: Job, shop: Shop) -> object:
    job.step("charge", post, f"{shop.api}/charge")
    try:
        return job.call("ship", shop.tasks, {"do": "ship", "id": 2})
    except rrmq.JobFailed:
        job.step("refund", shop.send, "refund")
        return "refunded"


def fall_back_to_post_office(job: Job, shop: Shop) -> object:
    try:
        return job.step("carrier", post, f"{shop.api}/carrier")
    except requests.HTTPError:
        return job.step("post office", post, f"{shop.api}/letter")


def commit_in_step(job: Job, shop: Shop) -> None:
    def reserve() -> None:
        with shop.db.transaction():
            shop.send("reserve")

    job.step("reserve", reserve)
    job.step("charge", post, f"{shop.api}/charge")


# HTTP


def ignore_response(job: Job, shop: Shop) -> None:
    job.step("charge", http.post, f"{shop.api}/charge")
    job.step("receipt", shop.send, "receipt")


def check_response(job: Job, shop: Shop) -> None:
    response = job.step("charge", http.post, f"{shop.api}/charge")
    try:
        response.raise_for_status()
    except Exception:
        job.step("cancel", shop.send, "cancel")
    else:
        job.step("receipt", shop.send, "receipt")


def check_response_fixed(job: Job, shop: Shop) -> None:
    job.step("charge", post, f"{shop.api}/charge")
    job.step("receipt", shop.send, "receipt")


def transfer_with_timeout(job: Job, shop: Shop) -> object:
    def transfer(step: rrmq.StepContext) -> object:
        return post(f"{shop.api}/transfer", headers={"Idempotency-Key": step.idempotency_key})

    return job.with_policy(rrmq.StepPolicy(timeout=30)).step_with_context("transfer", transfer)["id"]


# Signals


def escalate_without_approval(job: Job, shop: Shop) -> None:
    job.step("ask", shop.send, "ask")
    try:
        job.wait_for_signal("approved", 0.01)
    except rrmq.SignalTimeout:
        job.step("escalate", shop.send, "escalate")


async def race_approval_and_deadline(job: AsyncJob, shop: Shop) -> None:
    waits = [job.wait_for_signal("approved"), job.sleep("deadline", timedelta(days=1))]
    done, pending = await asyncio.wait(map(asyncio.create_task, waits), return_when=asyncio.FIRST_COMPLETED)
    for task in pending:
        task.cancel()
    await job.step("publish", shop.send, f"approved by {done.pop().result()}")


# Code that the SDK cannot see


def mail_outside_step(job: Job, shop: Shop) -> None:
    shop.send("welcome")
    job.sleep("wait", LONG_SECONDS)


def number_invoice_outside_step(job: Job, shop: Shop) -> None:
    number = shop.value("SELECT nextval('invoice_numbers')")
    job.step("create", shop.send, f"create {number}")
    job.step("mail", shop.send, f"mail {number}")


def assign_inside_step(job: Job, shop: Shop) -> None:
    order = {"status": "unknown"}
    job.step("load", lambda: order.update(status=shop.value("SELECT status FROM orders")))
    job.step("report", shop.send, order["status"])


def sync_by_position(job: Job, shop: Shop) -> None:
    for index, id in enumerate(list_ids(shop, "WHERE NOT synced ORDER BY id")):
        job.step(f"sync {index}", sync_item, shop, id)


def commit_around_steps(job: Job, shop: Shop) -> None:
    with shop.db.transaction():
        job.step("reserve", shop.send, "reserve")
        job.step("charge", post, f"{shop.api}/charge")


def claim_and_sleep(job: Job, shop: Shop) -> None:
    if shop.value("UPDATE users SET invoiced = true WHERE NOT invoiced RETURNING true"):
        job.sleep("batch window", LONG_SECONDS)
        job.step("invoice", shop.send, "invoice")
