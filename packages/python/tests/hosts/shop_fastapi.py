"""A FastAPI application that publishes orders, and records them with a worker in its lifespan."""

import os
from collections.abc import AsyncIterator
from contextlib import asynccontextmanager

import psycopg
from fastapi import FastAPI

import rrmq

client = rrmq.connect_async(os.environ["RRMQ_URL"])
orders = client.topic(os.environ["TOPIC"], schema=str)


async def execute(sql: str, *params: str) -> None:
    async with await psycopg.AsyncConnection.connect() as connection:
        await connection.execute(sql, params)


async def handle(job: rrmq.AsyncJob[str]) -> None:
    await execute("SELECT handle(%s, %s)", job.topic, job.body)


@asynccontextmanager
async def lifespan(_app: FastAPI) -> AsyncIterator[None]:
    async with client:
        orders.start(handle, concurrency=4)
        yield


app = FastAPI(lifespan=lifespan)


@app.post("/orders/{order}")
async def place_order(order: str) -> None:
    await execute("SELECT accept(%s)", order)
    await orders.publish(order)
