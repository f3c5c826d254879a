"""Sends requests with retries and failover. The coroutines run on the background loop."""

import asyncio
import os
import random
import re
import socket
import ssl
import uuid
from collections.abc import Mapping, Sequence
from contextlib import nullcontext, suppress
from time import monotonic
from typing import Literal, TypedDict
from urllib.parse import quote

import httpx

from ._errors import RrmqError
from ._messages import Duration, Json, check_options, to_ms

BLOCKED_CODES = ("paused", "topic-full")
# A connection that is silent for this long is presumed dead. Each further attempt waits twice as long.
RESPONSE_SECONDS = 1.5
# This limit applies instead to a large request, which can sit in network buffers.
SILENCE_SECONDS = 3.0
LARGE_BYTES_MIN = 64 * 1024
# A dead connection looks like a long poll until the response is overdue, so polls are short.
POLL_SECONDS = 1
# After a node has failed, the client searches for the leader at most this often.
SEARCH_SECONDS = 1.0
# The cluster remembers an idempotency key for five minutes, so retries must end before then.
TIMEOUT_SECONDS_MAX = 240
# These limits keep a large `gather` within the usual limit of open files.
REQUESTS_MAX = 32
WAITS_MAX = 128


class ClientOptions(TypedDict, total=False):
    token: str | None
    timeout: Duration
    ssl_context: ssl.SSLContext | None
    worker_name: str | None


def topic_path(*segments: str) -> str:
    # Dots are encoded too, because httpx would resolve the names "." and "..".
    return "/v1/topics/" + "/".join(quote(each, safe="").replace(".", "%2E") for each in segments)


def _parse_urls(urls: str | Sequence[str]) -> list[str]:
    parsed = [url.strip().rstrip("/") for url in (urls.split(",") if isinstance(urls, str) else urls)]
    if not parsed or not all(re.match(r"https?://[^/]", url) and httpx.URL(url).host for url in parsed):
        raise ValueError("Specify at least one node, and start each URL with http:// or https://.")
    return parsed


def _parse_error(response: httpx.Response) -> RrmqError:
    with suppress(ValueError, KeyError, TypeError):
        body = response.json()
        return RrmqError(body["detail"], body["code"], retryable=body["retryable"], outcome=body["outcome"])
    status = response.status_code
    is_uncertain = status >= 500 or status == 408
    return RrmqError(
        f"{response.url.host} responded with status {status}. Check that the URL points to an RRMQ node.",
        "body-too-large" if status == 413 else "unexpected-reply",
        retryable=is_uncertain or status == 429,
        outcome="unknown" if is_uncertain else "none",
    )


class _Lane:
    """A series of receive requests, sent one at a time.

    Each request names the last one whose response arrived, so the leader can release the messages that it
    sent into a dead connection.
    """

    def __init__(self) -> None:
        self.id = uuid.uuid4()
        self.sent = 0
        self.received = 0


class _Pool:
    """One process's connections. Each has its own httpx client, because httpx's pool takes quadratic time."""

    def __init__(self) -> None:
        self.idle: list[httpx.AsyncClient] = []
        self.requests = asyncio.Semaphore(REQUESTS_MAX)
        self.waits = asyncio.Semaphore(WAITS_MAX)
        self.lanes: dict[str, list[_Lane]] = {}
        self.search: asyncio.Task[None] | None = None

    async def discard_idle(self) -> None:
        discarded = self.idle.copy()
        self.idle.clear()
        await asyncio.shield(asyncio.gather(*(http.aclose() for http in discarded)))


class Transport:
    def __init__(self, urls: str | Sequence[str], options: ClientOptions) -> None:
        check_options(options, ClientOptions.__annotations__)
        self.timeout = to_ms(options.get("timeout", 30)) / 1000
        if not 0 < self.timeout <= TIMEOUT_SECONDS_MAX:
            raise ValueError(f"timeout must be more than 0 and at most {TIMEOUT_SECONDS_MAX} seconds.")
        self._urls = _parse_urls(urls)
        self._current = 0
        # The nodes that have failed since the client last reached the leader.
        self._failed: set[int] = set()
        self._search_at = 0.0
        # The recent response time. Timing out early on a slow link would only add load.
        self._latency = 0.0
        self._ssl = options.get("ssl_context") or httpx.create_ssl_context()
        self._worker_name = options.get("worker_name")
        self._headers = {"User-Agent": "rrmq-python", "Content-Type": "application/json"}
        if token := (options.get("token") or "").strip():
            if not re.fullmatch(r"[ -~]+", token):
                raise ValueError("The token must consist of printable ASCII characters.")
            self._headers["Authorization"] = f"Bearer {token}"
        self._epoch = ("", 0)
        self._pools: dict[int, _Pool] = {}
        self._is_closed = False

    @property
    def worker_header(self) -> dict[str, str]:
        name = self._worker_name or f"{socket.gethostname()[:100]}:{os.getpid()}"
        return {"RRMQ-Worker": quote(name, safe=":")}

    @property
    def _pool(self) -> _Pool:
        # A forked child must neither use nor close its parent's connections.
        return self._pools.get(os.getpid()) or self._pools.setdefault(os.getpid(), _Pool())

    async def close(self) -> None:
        self._is_closed = True
        if search := self._pool.search:
            search.cancel()
            await asyncio.wait([search])
        await self._pool.discard_idle()

    async def get(self, path: str, wait: float = 0) -> Json:
        body: Json = (await self.request(path, wait=wait)).json()
        return body

    async def get_pages(self, path: str, **query: int) -> list[Json]:
        pages: list[Json] = []
        params = httpx.QueryParams(query)
        while not pages or pages[-1]["nextCursor"] is not None:
            pages.append(await self.get(f"{path}?{params}"))
            params = params.set("cursor", pages[-1]["nextCursor"])
        return pages

    async def request(
        self,
        path: str,
        body: bytes | None = None,
        *,
        headers: Mapping[str, str] | None = None,
        wait: float = 0,
        timeout: float | None = None,
        once: bool = False,
        urgent: bool = False,
    ) -> httpx.Response:
        """Sends a GET, or a POST if there is a body.

        `wait` is the duration of a long poll. `once` adds an idempotency key, and also retries while the
        topic is paused or full. An `urgent` request does not queue behind the application's requests.
        """
        timeout = timeout or self.timeout
        deadline = monotonic() + timeout + wait
        headers = dict(headers or {})
        outcome: Literal["none", "unknown"] = "none"
        attempt = self._receive if body and wait and path.endswith("/receive") else self._attempt
        least = SILENCE_SECONDS if len(body or b"") >= LARGE_BYTES_MIN else RESPONSE_SECONDS
        silence, pause = min(max(least, 2 * self._latency), 4 * least, timeout), 0.01
        while True:
            if once and outcome == "none":
                headers["Idempotency-Key"] = str(uuid.uuid4())
            try:
                async with nullcontext() if urgent else self._pool.waits if wait else self._pool.requests:
                    remaining = timeout if wait else deadline - monotonic()
                    if remaining <= 0:
                        text = f"The request did not succeed within {timeout:g} seconds."
                        raise RrmqError(text, "timeout", retryable=True)
                    return await attempt(path, body, headers, min(silence, remaining), wait)
            except RrmqError as error:
                if body is not None and error.outcome == "unknown":
                    outcome = "unknown"
                error.outcome = outcome
                is_blocked = error.code in BLOCKED_CODES and not once
                # A last attempt without enough time would turn a clear error into an unknown outcome.
                if not error.retryable or is_blocked or monotonic() + pause + min(1, timeout / 4) >= deadline:
                    raise
                if error.code == "timeout":
                    silence *= 2
            await asyncio.sleep(pause * random.uniform(0.5, 1))
            pause = min(pause * 1.5, 0.5)

    async def _receive(
        self, path: str, body: bytes | None, headers: Mapping[str, str], silence: float, wait: float
    ) -> httpx.Response:
        lanes = self._pool.lanes.setdefault(path, [])
        lane = lanes.pop() if lanes else _Lane()
        lane.sent += 1
        prefer = f"{headers.get('Prefer', '')}, lane={lane.id}.{lane.sent}.{lane.received}"
        try:
            response = await self._attempt(path, body, {**headers, "Prefer": prefer}, silence, wait)
            lane.received = lane.sent
            return response
        finally:
            lanes.append(lane)

    async def _attempt(
        self, path: str, body: bytes | None, headers: Mapping[str, str], silence: float, wait: float
    ) -> httpx.Response:
        if self._is_closed:
            raise RrmqError("The client is closed. Create a new client.", "closed")
        started, search = monotonic(), self._pool.search
        if self._failed and started >= self._search_at and (search is None or search.done()):
            self._search_at = started + SEARCH_SECONDS
            self._pool.search = asyncio.create_task(self._find_leader())
        index, idle = self._current, self._pool.idle
        url = httpx.URL(self._urls[index] + path)
        http = idle.pop() if idle else httpx.AsyncClient(verify=self._ssl)
        is_broken = False
        try:
            response = await http.request(
                "GET" if body is None else "POST",
                url,
                content=body,
                headers={**self._headers, **headers},
                timeout=httpx.Timeout(silence, read=silence + wait),
            )
        except (httpx.RequestError, OSError) as cause:
            self._skip(index)
            # A gateway that has forgotten one connection has probably forgotten all of them.
            is_broken = True
            await self._pool.discard_idle()
            raise RrmqError(
                f"The request to {url.netloc.decode()} failed: {str(cause) or type(cause).__name__}.",
                "timeout" if isinstance(cause, httpx.TimeoutException) else "unreachable",
                retryable=True,
                outcome="none" if isinstance(cause, httpx.ConnectError | httpx.ConnectTimeout) else "unknown",
            ) from cause
        finally:
            if self._is_closed or is_broken:
                await http.aclose()
            else:
                idle.append(http)
        if (late := monotonic() - started - wait) >= 0:
            self._latency = max(late, self._latency * 0.9)
        self._observe(response.headers)
        if response.is_success and "json" in response.headers.get("Content-Type", ""):
            return response
        if response.is_server_error or response.is_redirect:
            self._skip(index)
        raise _parse_error(response)

    async def _find_leader(self) -> None:
        """Switches to the leader if it is reachable. Until then, a follower forwards the requests."""

        async def probe(index: int) -> None:
            with suppress(httpx.HTTPError, OSError, ValueError, KeyError, TypeError):
                response = await http.get(f"{self._urls[index]}/status", headers=self._headers)
                if response.json()["role"] == "Leader":
                    self._current = index
                    self._failed.clear()

        async with httpx.AsyncClient(verify=self._ssl, timeout=RESPONSE_SECONDS) as http:
            await asyncio.gather(*(probe(index) for index in range(len(self._urls))))

    def _skip(self, index: int) -> None:
        if len(self._urls) > 1:
            self._failed.add(index)
        if self._current == index:
            self._current = (index + 1) % len(self._urls)

    def _observe(self, headers: httpx.Headers) -> None:
        # Followers forward requests, so the client never needs an address that it was not given.
        leader = headers.get("RRMQ-Leader")
        if leader in self._urls and self._urls.index(leader) not in self._failed:
            self._current = self._urls.index(leader)
        # Nodes that a takeover has left behind reject requests that carry a newer epoch.
        match = re.fullmatch(r"(\w{1,64})/(\d{1,15})", headers.get("RRMQ-Cluster", ""), re.ASCII)
        if match and (match[1] != self._epoch[0] or int(match[2]) > self._epoch[1]):
            self._epoch = (match[1], int(match[2]))
            self._headers["RRMQ-Cluster"] = match[0]
