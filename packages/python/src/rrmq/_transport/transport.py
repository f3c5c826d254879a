"""The rules for retries, timeouts and failover. A `Network` does the I/O."""

import copy
import errno
import os
import random
import re
import socket
import ssl
import uuid
from collections.abc import Callable, Coroutine, Mapping, Sequence
from contextlib import nullcontext, suppress
from functools import cache, lru_cache, partial
from time import monotonic
from typing import Any, Literal, TypedDict, TypeVar
from urllib.parse import quote, urlencode

from .._common.call_shapes import check_options
from .._common.durations import Duration, to_ms
from .._common.json import Json, parse_response
from .._common.log import log
from .._errors import RrmqError
from .._platform.connector import ConnectFailed, Connector
from .._platform.http import Feed, OnInterim, Request, Response
from .._platform.network import BlockingNetwork, LoopNetwork, Network, is_timeout
from .job_sources import JobSources
from .nodes import Nodes
from .repeats import Repeats
from .setups import is_behind_setup
from .write_guard import check_write

T = TypeVar("T")

USER_AGENT = "rrmq-python/2"
BLOCKED_CODES = ("paused", "topic-full")
# A connection that is silent for this long is presumed dead. Each further attempt waits twice as long.
RESPONSE_SECONDS = 1.5
# This limit applies instead to a large request, which can sit in network buffers.
SILENCE_SECONDS = 3.0
LARGE_BYTES_MIN = 64 * 1024
# A dead connection looks like a long poll until the response is overdue, so polls are short.
POLL_SECONDS = 1
# An event stream is broken if it misses three keep-alives of a busy node.
STREAM_SILENCE_SECONDS = 6.0
# After a node has failed, the client searches for the leader at most this often.
SEARCH_SECONDS = 1.0
# Searches that block the caller take at most this share of the time.
SEARCH_SHARE_MAX = 0.05
# A request that waits for the setup of a topic checks this often.
SETUP_CHECK_SECONDS = 0.1
_LOOPBACK = re.compile(r"localhost|127(\.\d+){3}|::1")


class ClientOptions(TypedDict, total=False):
    """Options of `connect` and `connect_async`.

    The client honors `HTTP_PROXY`, `HTTPS_PROXY`, `ALL_PROXY` and `NO_PROXY`. A SOCKS proxy needs the
    `socksio` package.
    """

    token: str | None
    """A client token. A cluster that has an admin token requires a token from every client."""
    admin_token: str | None
    """The cluster's admin token. The client sends it with every request, unless it has a `token`."""
    timeout: Duration
    """How long a request is retried. The default is 30 seconds.

    A write never takes effect twice. If its response is lost, and the cluster may have forgotten it since,
    the call raises an `RrmqError` whose `outcome` is "unknown". Such retries end after four minutes.
    """
    ssl_context: ssl.SSLContext | None
    """A context with a private CA or a client certificate. Under gevent, create it after the monkey patch.

    By default, the client trusts the CAs in `SSL_CERT_FILE` or `SSL_CERT_DIR`, or else those of Certifi.
    """
    worker_name: str | None
    """The name of this process in the dashboard. The default is the host name and the process ID."""


def api_path(*segments: str) -> str:
    # Dots are encoded too, because a proxy would resolve the names "." and "..".
    return "/v1/" + "/".join(quote(each, safe="").replace(".", "%2E") for each in segments)


@lru_cache(maxsize=1024)
def topic_path(*segments: str) -> str:
    return api_path("topics", *segments)


def is_temporary(error: RrmqError) -> bool:
    """Returns whether a worker may start its setup over. A setup reads the state before it changes it."""
    return error.retryable or error.code == "request-forgotten"


def is_outage(error: RrmqError) -> bool:
    """A leader with no disk space at all refuses even receives and acks, which a worker must outlast."""
    return is_temporary(error) or error.code == "disk-full"


@lru_cache(maxsize=64)
def _encode_worker_name(name: str | None, pid: int) -> str:
    return quote(name or f"{socket.gethostname()[:100]}:{pid}", safe=":")


def parse_problem(body: Json) -> RrmqError:
    return RrmqError(body["detail"], body["code"], retryable=body["retryable"], outcome=body["outcome"])


def _parse_error(request: Request, response: Response) -> RrmqError:
    with suppress(ValueError, KeyError, TypeError):
        return parse_problem(response.json())
    status = response.status
    is_uncertain = status >= 500 or status == 408
    return RrmqError(
        f"{request.address.host} responded with status {status}. Check that the URL points to an RRMQ node.",
        "body-too-large" if status == 413 else "unexpected-reply",
        retryable=is_uncertain or status == 429,
        outcome="unknown" if is_uncertain else "none",
    )


def _advise(request: Request, cause: OSError) -> str:
    """Returns a sentence to append to a connection error, if a local server seems to be missing."""
    address = request.address
    # With TLS, a running server can also cause this failure. A development cluster has no TLS.
    if isinstance(cause, ConnectFailed) and address.scheme == "http" and _LOOPBACK.fullmatch(address.host):
        return " To start a local server, run `rrmq dev`. The Python guide says how to install that command."
    return ""


@cache
def _warn_of_file_limit() -> None:
    log.warning(
        "This process has reached its limit on open files, so new watches and output readers must wait. "
        "Each of them uses one connection. Raise the limit, for example with `ulimit -n`."
    )


class _Lane:
    """A series of receive requests, sent one at a time.

    Each request names the last one whose response arrived, so the leader can release the messages that it
    sent into a dead connection.
    """

    def __init__(self) -> None:
        self.id = str(uuid.uuid4())
        self.sent = 0
        self.received = 0


class Transport:
    """Its coroutines run on the background loop. `to_blocking` returns a transport that needs no loop."""

    def __init__(self, urls: str | Sequence[str], options: ClientOptions) -> None:
        check_options(options, ClientOptions.__annotations__)
        self.timeout = to_ms(options.get("timeout", 30)) / 1000
        if self.timeout <= 0:
            raise ValueError("timeout must be more than 0 seconds.")
        self._nodes = Nodes(urls)
        self._sources = JobSources()
        self.urls, self.options = self._nodes.urls, options
        needs_tls = any(each.scheme == "https" for each in self._nodes.addresses)
        self._connector = Connector(options.get("ssl_context"), needs_tls=needs_tls)
        self.network: Network = LoopNetwork(self._connector)
        self._blocking_network = BlockingNetwork(self._connector)
        # This is false in the copy that performs a setup.
        self.waits_for_setups = True
        self._waits_for_room = True
        self._worker_name = options.get("worker_name")
        self._headers = {"User-Agent": USER_AGENT, "Content-Type": "application/json"}
        self.token = _trim_token(options.get("token")) or _trim_token(options.get("admin_token"))
        if self.token:
            if not re.fullmatch(r"[ -~]+", self.token):
                raise ValueError("The token must consist of printable ASCII characters.")
            self._headers["Authorization"] = f"Bearer {self.token}"
        # The key has the process ID, because a forked child must not continue its parent's lanes.
        self._lanes: dict[tuple[int, str], list[_Lane]] = {}

    @property
    def worker_header(self) -> dict[str, str]:
        return {"RRMQ-Worker": _encode_worker_name(self._worker_name, os.getpid())}

    def to_blocking(self) -> "Transport":
        """Returns a transport for `run_blocking`, which shares this one's knowledge of the cluster."""
        return self._with_network(self._blocking_network)

    def to_impatient(self) -> "Transport":
        """Returns a transport that raises at once if a paused or full topic has refused a request."""
        transport = copy.copy(self)
        transport._waits_for_room = False
        return transport

    def _with_network(self, network: Network) -> "Transport":
        transport = copy.copy(self)
        transport.network = network
        return transport

    async def limit(self, seconds: float, work: Callable[["Transport"], Coroutine[Any, Any, T]]) -> T:
        """Raises `LimitReached` if the requests of `work` take longer than `seconds`."""
        return await self.network.limit(seconds, lambda network: work(self._with_network(network)))

    async def close(self) -> None:
        self._connector.is_closed = True
        await self._blocking_network.close()
        await self.network.close()

    def reopen(self) -> None:
        self._connector.is_closed = False

    async def get(self, path: str, wait: float = 0) -> Json:
        body: Json = parse_response((await self.request(path, wait=wait)).content)
        return body

    async def get_pages(self, path: str, **query: int | str) -> list[Json]:
        pages: list[Json] = []
        while not pages or pages[-1]["nextCursor"] is not None:
            pages.append(await self.get(f"{path}?{urlencode(query)}"))
            query["cursor"] = pages[-1]["nextCursor"]
        return pages

    async def request(
        self,
        path: str,
        body: bytes | None = None,
        *,
        method: str | None = None,
        headers: Mapping[str, str] | None = None,
        wait: float = 0,
        timeout: float | None = None,
        urgent: bool = False,
        on_interim: OnInterim | None = None,
    ) -> Response:
        """Sends a request. The default method is GET, or POST if there is a body.

        `wait` is the duration of a long poll. An `urgent` request does not queue behind the application's
        requests, and its timeout grows while commits are slow. `on_interim` asks the node to hold a receive
        request. A request that takes an idempotency key is also retried while its topic is paused or full.
        """
        method = method or ("GET" if body is None else "POST")
        check_write(self.urls, method, path)
        timeout = (timeout or self.timeout) + (self._nodes.patience if urgent else 0)
        deadline = monotonic() + timeout + wait
        repeats = Repeats(method, path)
        previous: RrmqError | None = None
        outcome: Literal["none", "unknown"] = "none"
        is_receive = body and wait and path.endswith("/receive")
        attempt = self._receive if is_receive else partial(self._attempt, is_urgent=urgent)
        least = SILENCE_SECONDS if len(body or b"") >= LARGE_BYTES_MIN else RESPONSE_SECONDS
        silence, pause = min(max(least, 2 * self._nodes.latency), 4 * least, timeout), 0.01

        def note_interim(fields: Mapping[str, str]) -> bool:
            nonlocal deadline
            assert on_interim and timeout
            deadline = monotonic() + timeout + wait
            return on_interim(fields)

        if self.waits_for_setups and not urgent:
            await self._wait_for_setups(path, timeout)
        while True:
            try:
                async with nullcontext() if urgent else self.network.take_turn(is_wait=wait > 0):
                    remaining = timeout if wait else deadline - monotonic()
                    if remaining <= 0:
                        text = f"The request did not succeed within {timeout:g} seconds."
                        raise RrmqError(text, "timeout", retryable=True)
                    limit = min(silence + self._nodes.patience, remaining)
                    await self._select_node(limit)
                    # Nothing may wait between this check of the request's age and the attempt.
                    if (repeat_headers := repeats.start_attempt()) is None:
                        break
                    fields = {**(headers or {}), **repeat_headers}
                    return await attempt(method, path, body, fields, limit, wait, on_interim and note_interim)
            except RrmqError as error:
                if method != "GET" and error.outcome == "unknown":
                    outcome = "unknown"
                    repeats.note_unknown_outcome()
                error.outcome, previous = outcome, error
                waits = repeats.rule == "keyed" and (self._waits_for_room or outcome == "unknown")
                is_blocked = error.code in BLOCKED_CODES and not waits
                # A last attempt without enough time would turn a clear error into an unknown outcome.
                if not error.retryable or is_blocked or monotonic() + pause + min(1, timeout / 4) >= deadline:
                    raise
                if error.code == "timeout":
                    silence *= 2
            await self.network.sleep(pause * random.uniform(0.5, 1))
            pause = min(pause * 1.5, 0.5)
        assert previous
        text = (
            f"{previous} The request was not sent again, because it could then take effect twice. "
            "Check whether it has taken effect before you repeat it."
        )
        raise RrmqError(text, previous.code, retryable=previous.retryable, outcome="unknown") from previous

    async def _select_node(self, timeout: float) -> None:
        self._check_open()
        if self._nodes.failed and monotonic() >= self._nodes.search_at:
            await self._find_leader(min(timeout, RESPONSE_SECONDS))

    async def _wait_for_setups(self, path: str, timeout: float) -> None:
        """Leaves time to send the request anyway, because it may succeed although the setup is unfinished."""
        deadline = monotonic() + timeout - min(RESPONSE_SECONDS, timeout / 2)
        while is_behind_setup(self.urls, path) and (remaining := deadline - monotonic()) > 0:
            self._check_open()
            await self.network.sleep(min(SETUP_CHECK_SECONDS, remaining))

    async def stream(self, path: str, feed: Feed) -> None:
        """Reads an event stream from one node. After a retryable error, the next call uses another node."""

        def feed_while_open(chunk: bytes) -> bool:
            self._check_open()
            return feed(chunk)

        self._check_open()
        nodes, index = self._nodes, self._nodes.current
        request = self._make_request("GET", index, path, {})
        try:
            response = await self.network.pool.stream(
                request, SILENCE_SECONDS, STREAM_SILENCE_SECONDS, feed_while_open
            )
            if not response.is_success("text/event-stream"):
                raise _parse_error(request, response)
        except OSError as cause:
            # A node is not at fault if this process has too many streams, so other requests stay with it.
            if getattr(cause.__cause__, "errno", None) == errno.EMFILE:
                _warn_of_file_limit()
            else:
                nodes.skip(index)
            text = f"The event stream failed: {cause!r}.{_advise(request, cause)}"
            raise RrmqError(text, "unreachable", retryable=True) from cause
        except RrmqError as error:
            if error.retryable:
                nodes.skip(index)
            raise

    def _make_request(
        self, method: str, index: int, path: str, headers: Mapping[str, str], body: bytes | None = None
    ) -> Request:
        nodes = self._nodes
        return Request(
            method, nodes.addresses[index], path, {**self._headers, **nodes.epoch_header, **headers}, body
        )

    def _check_open(self) -> None:
        if self._connector.is_closed:
            raise RrmqError("The client is closed. Create a new client.", "closed")

    async def _receive(
        self,
        method: str,
        path: str,
        body: bytes | None,
        headers: Mapping[str, str],
        silence: float,
        wait: float,
        on_interim: OnInterim | None,
    ) -> Response:
        lanes = self._lanes.setdefault((os.getpid(), path), [])
        lane = lanes.pop() if lanes else _Lane()
        lane.sent += 1
        prefer = f"{headers.get('Prefer', '')}, lane={lane.id}.{lane.sent}.{lane.received}"
        try:
            response = await self._attempt(
                method, path, body, {**headers, "Prefer": prefer}, silence, wait, on_interim
            )
            lane.received = lane.sent
            return response
        finally:
            # The next request takes the last lane, which must be one with a lost response if there is any.
            lanes.insert(0 if lane.received == lane.sent else len(lanes), lane)

    async def _attempt(
        self,
        method: str,
        path: str,
        body: bytes | None,
        headers: Mapping[str, str],
        silence: float,
        wait: float,
        on_interim: OnInterim | None,
        *,
        is_urgent: bool = False,
    ) -> Response:
        nodes = self._nodes
        started, index = monotonic(), nodes.current
        request = self._make_request(method, index, path, headers, body)

        def note_interim(fields: Mapping[str, str]) -> bool:
            nonlocal started
            assert on_interim
            self._check_open()
            started = monotonic()
            return on_interim(fields)

        if on_interim and started >= nodes.holds_resume_at:
            request = request._replace(on_interim=note_interim)
        try:
            response = await self.network.send(request, silence, wait)
        except OSError as cause:
            nodes.skip(index)
            if request.on_interim and is_timeout(cause):
                nodes.pause_holds()
            # A gateway that has forgotten one connection has probably forgotten all of them.
            self.network.pool.discard_idle()
            raise RrmqError(
                f"The request to {request.address.authority} failed: {str(cause) or type(cause).__name__}."
                + _advise(request, cause),
                "timeout" if is_timeout(cause) else "unreachable",
                retryable=True,
                outcome="none" if isinstance(cause, ConnectFailed) else "unknown",
            ) from cause
        nodes.observe(response.headers, monotonic() - started - wait)
        if refusal := self._sources.observe(request, response, is_urgent=is_urgent):
            nodes.skip(index)
            raise refusal
        if response.is_success("json"):
            nodes.note_commits(response.headers)
            return response
        if response.status >= 500 or 300 <= response.status < 400:
            nodes.skip(index)
        raise _parse_error(request, response)

    async def _find_leader(self, timeout: float) -> None:
        """Switches to the leader if it is reachable. Until then, a follower forwards the requests."""
        nodes, started = self._nodes, monotonic()

        async def probe(index: int, timeout: float) -> bool:
            with suppress(OSError, ValueError, KeyError, TypeError):
                response = await self.network.send(
                    self._make_request("GET", index, "/status", {}), timeout, 0
                )
                if response.json()["role"] == "Leader":
                    nodes.note_leader(index)
                    nodes.note_commits(response.headers)
                    return True
            return False

        nodes.search_at = started + SEARCH_SECONDS
        order = sorted(range(len(nodes.urls)), key=lambda index: index in nodes.failed)
        await self.network.search([partial(probe, index) for index in order], timeout)
        nodes.search_at = started + max(SEARCH_SECONDS, (monotonic() - started) / SEARCH_SHARE_MAX)


def _trim_token(token: str | None) -> str:
    """Removes what a secret file adds to a token: whitespace, and on Windows, a byte order mark."""
    return (token or "").removeprefix("\ufeff").strip()
