"""HTTP/1.1 over a `Socket`. A general-purpose HTTP client would cost several times the rest of a job."""

import base64

# Otherwise, the first request imports the IDNA codec. A fork at that time deadlocks the child.
import encodings.idna  # noqa: F401
import json
import re
from collections.abc import Callable, Mapping
from dataclasses import dataclass
from time import monotonic
from typing import Any, NamedTuple
from urllib.parse import quote, unquote, urlsplit

import h11

from .sockets import Socket

# Takes the next bytes of an event stream, and returns whether the stream is finished.
Feed = Callable[[bytes], bool]
# Takes the headers of an interim response to a held receive, and returns whether to answer it.
OnInterim = Callable[[Mapping[str, str]], bool]

DEFAULT_PORTS = {"http": 80, "https": 443, "socks5": 1080, "socks5h": 1080}
# A gateway may forget a connection that has been idle for longer.
IDLE_SECONDS_MAX = 5
# This bounds the memory that a server's headers can take.
HEAD_BYTES_MAX = 100 * 1024
_INTERIM_HEAD = re.compile(rb"HTTP/1\.1 102 [ -~]*\r\n((?:[\w-]+: [ -~]*\r\n)*)\r\n")
_USUAL_HEAD = re.compile(rb"HTTP/1\.1 (20[012]) [ -~]*\r\n((?:[\w-]+: [ -~]*\r\n)+)\r\n")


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
    # Asks the node to hold a receive request. See docs/decisions/0050-held-receives.md.
    on_interim: OnInterim | None = None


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
        data = await self._socket.receive(receive_timeout)
        if request.on_interim:
            data = await self._read_interims(data, receive_timeout, request.on_interim)
        usual = None if feed else await self._read_usual(data, receive_timeout)
        response, keeps_alive = usual or await self._read_any(request.method, data, receive_timeout, feed)
        if is_sent and keeps_alive:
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
        response, _ = await self._read_any("CONNECT", await self._socket.receive(timeout), timeout, None)
        if response.status >= 300:
            raise ConnectionError(f"The proxy responded with status {response.status}")

    def _encode(self, request: Request) -> bytes:
        method, address, path, given, body, on_interim = request
        target = address.prefix + path
        headers = {"Host": address.authority, **given, **encode_credentials(address, "Authorization")}
        if method != "GET":
            headers["Content-Length"] = str(len(body or b""))
        if on_interim and not self._proxy:
            headers["Connection"] = "rrmq-hold"
        if self._proxy:
            target = f"http://{address.authority}{target}"
            headers.update(encode_credentials(self._proxy, "Proxy-Authorization"))
        return _encode_head(method, target, headers) + (body or b"")

    async def _read_interims(self, data: bytes, timeout: float, on_interim: OnInterim) -> bytes:
        """Handles the interim responses that start with `data`, and returns the bytes after them."""
        while data:
            if head := _INTERIM_HEAD.match(data):
                data = data[head.end() :]
                # The final response repeats everything that an interim response says.
                if not data.startswith(b"HTTP/1.1 2") and on_interim(_parse_headers(head[1])):
                    await self._socket.send(b"\r\n", timeout)
                data = data or await self._socket.receive(timeout)
            elif b"\r\n\r\n" in data or len(data) > HEAD_BYTES_MAX:
                break
            else:
                rest = await self._socket.receive(timeout)
                data = rest and data + rest
        return data

    async def _read_usual(self, data: bytes, timeout: float) -> tuple[Response, bool] | None:
        """Reads a success response of known length, for which h11 would add a third to the cost of a job."""
        if not (head := _USUAL_HEAD.match(data)):
            return None
        headers = _parse_headers(head[2])
        length, connection = headers.get("Content-Length", ""), headers.get("Connection", "keep-alive")
        if not length.isdigit() or connection != "keep-alive" or "Transfer-Encoding" in headers:
            return None
        chunks = [data[head.end() :]]
        missing = int(length) - len(chunks[0])
        while missing > 0:
            if not (chunk := await self._socket.receive(timeout)):
                raise ConnectionError("The response ended early")
            chunks.append(chunk)
            missing -= len(chunk)
        return Response(int(head[1]), headers, b"".join(chunks)[: int(length)]), missing == 0

    async def _read_any(
        self, method: str, data: bytes, timeout: float, feed: Feed | None
    ) -> tuple[Response, bool]:
        """Returns the response that starts with `data`, and whether the connection can be used again."""
        if not data:
            raise ConnectionError("The server closed the connection without a response")
        parser = h11.Connection(h11.CLIENT, HEAD_BYTES_MAX)
        # The parser must know the request's method.
        parser.send(h11.Request(method=method, target="/", headers=[("Host", "node")]))
        parser.send(h11.EndOfMessage())
        parser.receive_data(data)
        response, chunks = Response(0, {}, b""), []
        while parser.their_state in (h11.SEND_RESPONSE, h11.SEND_BODY):
            try:
                event = parser.next_event()
            except h11.RemoteProtocolError as error:
                raise ConnectionError(f"The response is incomplete or not HTTP ({error})") from None
            if event is h11.NEED_DATA:
                parser.receive_data(await self._socket.receive(timeout))
            elif isinstance(event, h11.Response):
                response.status = event.status_code
                response.headers = {
                    name.title().decode(): text.decode("latin-1") for name, text in event.headers
                }
                feed = feed if response.is_success("text/event-stream") else None
            elif isinstance(event, h11.Data) and not feed:
                chunks.append(event.data)
            elif isinstance(event, h11.Data) and feed and feed(bytes(event.data)):
                return response, False
        if feed:
            raise ConnectionError("The response ended early")
        response.content = b"".join(chunks)
        return response, parser.their_state is h11.DONE and not parser.trailing_data[0]


def _parse_headers(text: bytes) -> dict[str, str]:
    lines = [line.partition(": ") for line in text.decode().splitlines()]
    return {name.title(): value.strip() for name, _, value in lines}


def _encode_head(method: str, target: str, headers: Mapping[str, str]) -> bytes:
    """The callers have validated or percent-encoded all text that comes from the application."""
    lines = "".join([f"{name}: {value}\r\n" for name, value in headers.items()])
    return f"{method} {target} HTTP/1.1\r\n{lines}\r\n".encode("ascii")
