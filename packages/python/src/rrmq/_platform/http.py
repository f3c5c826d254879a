"""HTTP/1.1 over a `Socket`. A general-purpose HTTP client would cost several times the rest of a job."""

import base64

# Otherwise, the first request imports the IDNA codec. A fork at that time deadlocks the child.
import encodings.idna  # noqa: F401
import json
from collections.abc import Callable, Mapping
from dataclasses import dataclass
from functools import partial
from time import monotonic
from types import SimpleNamespace
from typing import Any, Literal, NamedTuple
from urllib.parse import quote, unquote, urlsplit

from httptools import HttpParserError, HttpParserUpgrade, HttpResponseParser

from .sockets import Socket

# Takes the next bytes of an event stream, and returns whether the stream is finished.
Feed = Callable[[bytes], bool]

DEFAULT_PORTS = {"http": 80, "https": 443, "socks5": 1080, "socks5h": 1080}
# A gateway may forget a connection that has been idle for longer.
IDLE_SECONDS_MAX = 5
# This bounds the memory that a server's headers can take.
HEAD_BYTES_MAX = 256 * 1024


class Address(NamedTuple):
    """The parsed URL of a node or a proxy."""

    scheme: str
    host: str
    port: int
    # The value of the `Host` header.
    authority: str
    prefix: str
    credentials: tuple[str, str] | None


def parse_address(url: str) -> Address:
    """Raises `ValueError` if the URL is invalid."""
    parts = urlsplit(url)
    if parts.scheme not in DEFAULT_PORTS or not parts.hostname or " " in parts.hostname:
        raise ValueError("The URL has an unsupported scheme or no valid host")
    host, default = parts.hostname.encode("idna").decode(), DEFAULT_PORTS[parts.scheme]
    port = default if parts.port is None else parts.port
    authority = (f"[{host}]" if ":" in host else host) + ("" if port == default else f":{port}")
    credentials = unquote(parts.username or ""), unquote(parts.password or "")
    prefix = quote(parts.path, safe="%/:@!$&'()*+,;=")
    return Address(parts.scheme, host, port, authority, prefix, credentials if any(credentials) else None)


def encode_credentials(address: Address, header: str) -> dict[str, str]:
    """Returns the header for basic authentication, if the URL has a user name or a password."""
    if not address.credentials:
        return {}
    return {header: f"Basic {base64.b64encode(':'.join(address.credentials).encode()).decode()}"}


class Request(NamedTuple):
    method: str
    address: Address
    path: str
    headers: Mapping[str, str]
    body: bytes | None = None


@dataclass(slots=True)
class Response:
    status: int
    # The names are normalized with `str.title`, as in "Rrmq-Leader".
    headers: dict[str, str]
    content: bytes = b""

    def is_success(self, content_type: str) -> bool:
        return 200 <= self.status < 300 and content_type in self.headers.get("Content-Type", "")

    def json(self) -> Any:
        return json.loads(self.content.decode())


class _Reader:
    """Reads one response."""

    def __init__(self, socket: Socket, timeout: float) -> None:
        self.keeps_alive = False
        self._socket = socket
        self._timeout = timeout
        self._headers: dict[bytes, bytes] = {}
        self._chunks: list[bytes] = []
        self._parts: set[Literal["head", "body"]] = set()
        # The callbacks run no Python code, in which httptools would catch a `KeyboardInterrupt`.
        callbacks = SimpleNamespace(
            on_message_begin=self._parts.clear,
            on_header=self._headers.__setitem__,
            on_headers_complete=partial(self._parts.add, "head"),
            on_body=self._chunks.append,
            on_message_complete=partial(self._parts.add, "body"),
        )
        self._parser = HttpResponseParser(callbacks)

    async def read_head(self) -> Response:
        size = 0
        # A gateway can send informational responses before the final one.
        while "head" not in self._parts or (status := self._parser.get_status_code()) < 200:
            if size > HEAD_BYTES_MAX:
                raise ConnectionError("The response's headers are too large")
            if not (count := await self._read()):
                raise ConnectionError("The server closed the connection without a response")
            size += count
        pairs = self._headers.items()
        return Response(
            status, {name.title().decode(): text.strip().decode("latin-1") for name, text in pairs}
        )

    async def read_body(self, headers: Mapping[str, str]) -> bytes:
        while "body" not in self._parts:
            if not await self._read():
                if "Content-Length" in headers or "Transfer-Encoding" in headers:
                    raise ConnectionError("The response ended early")
                return b"".join(self._chunks)
        is_last = "close" in headers.get("Connection", "").lower()
        self.keeps_alive = not is_last and self._parser.get_http_version() == "1.1"
        return b"".join(self._chunks)

    async def read_events(self, feed: Feed) -> None:
        while not feed(b"".join(self._chunks)):
            self._chunks.clear()
            if "body" in self._parts or not await self._read():
                raise ConnectionError("The response ended early")

    async def _read(self) -> int:
        data = await self._socket.receive(self._timeout)
        try:
            self._parser.feed_data(data)
        except (HttpParserError, HttpParserUpgrade) as error:
            raise ConnectionError(f"The response is not valid HTTP ({error})") from None
        return len(data)


class Connection:
    """Sends one request at a time. The caller must close it after an exception."""

    def __init__(self, socket: Socket, proxy: Address | None = None) -> None:
        """`proxy` is the proxy at the other end of the socket, if it forwards requests without a tunnel."""
        self.close = socket.close
        self._socket = socket
        self._proxy = proxy
        self._expires_at = 0.0

    def is_reusable(self) -> bool:
        return monotonic() < self._expires_at and self._socket.is_idle()

    async def exchange(
        self, request: Request, send_timeout: float, receive_timeout: float, feed: Feed | None = None
    ) -> Response:
        """Passes an event stream to `feed`, and reads any other response completely."""
        is_sent = True
        try:
            await self._socket.send(self._encode(request), send_timeout)
        except ConnectionError:
            # A server that refuses a request may respond and close before it has read the body.
            is_sent = False
        reader = _Reader(self._socket, receive_timeout)
        response = await reader.read_head()
        if feed and response.is_success("text/event-stream"):
            await reader.read_events(feed)
        else:
            response.content = await reader.read_body(response.headers)
        if is_sent and reader.keeps_alive:
            self._expires_at = monotonic() + IDLE_SECONDS_MAX
        else:
            self._expires_at = 0
            self.close()
        return response

    async def open_tunnel(self, address: Address, timeout: float) -> None:
        """Asks the proxy to connect the socket to `address`."""
        assert self._proxy
        target = f"{f'[{address.host}]' if ':' in address.host else address.host}:{address.port}"
        headers = {"Host": target, **encode_credentials(self._proxy, "Proxy-Authorization")}
        await self._socket.send(_encode_head("CONNECT", target, headers), timeout)
        if (status := (await _Reader(self._socket, timeout).read_head()).status) >= 300:
            raise ConnectionError(f"The proxy responded with status {status}")

    def _encode(self, request: Request) -> bytes:
        method, address, path, given, body = request
        target = address.prefix + path
        headers = {"Host": address.authority, **given, **encode_credentials(address, "Authorization")}
        if method != "GET":
            headers["Content-Length"] = str(len(body or b""))
        if self._proxy:
            target = f"http://{address.authority}{target}"
            headers.update(encode_credentials(self._proxy, "Proxy-Authorization"))
        return _encode_head(method, target, headers) + (body or b"")


def _encode_head(method: str, target: str, headers: Mapping[str, str]) -> bytes:
    """The callers have validated or percent-encoded all text that comes from the application."""
    lines = "".join([f"{name}: {value}\r\n" for name, value in headers.items()])
    return f"{method} {target} HTTP/1.1\r\n{lines}\r\n".encode("ascii")
