"""TLS, proxies and the HTTP of gateways, for the blocking client and for the background loop."""

import asyncio
import gc
import os
import re
import signal
import ssl
import subprocess
import sys
import time
from collections.abc import AsyncIterator, Awaitable, Callable
from contextlib import closing, suppress
from functools import partial
from pathlib import Path
from typing import Any

import httpx
import pytest
from cluster import TIMEOUT, Cluster, find_free_ports, until

import rrmq
from rrmq._platform.connector import find_proxy
from rrmq._platform.http import parse_address

pytestmark = pytest.mark.anyio

Reader = asyncio.StreamReader
Writer = asyncio.StreamWriter
Handler = Callable[[Reader, Writer], Awaitable[object]]
Serve = Callable[..., Awaitable[str]]
Publish = Callable[..., Awaitable[list[str]]]

RECEIPT = b'{"messages":[{"id":"1-1","duplicate":false}]}'
HEAD = b"HTTP/1.1 201 Created\r\ncontent-type: application/json\r\n"
ACCEPTED = HEAD + b"content-length: %d\r\n\r\n%b" % (len(RECEIPT), RECEIPT)


@pytest.fixture(autouse=True)
def no_proxies(monkeypatch: pytest.MonkeyPatch) -> None:
    for name in [name for name in os.environ if name.lower().endswith("_proxy")]:
        monkeypatch.delenv(name)


@pytest.fixture(scope="module")
def certificate(tmp_path_factory: pytest.TempPathFactory) -> Path:
    return create_certificate(tmp_path_factory.mktemp("tls") / "both.pem")


def create_certificate(file: Path) -> Path:
    """Writes a key and a self-signed certificate for 127.0.0.1."""
    key = "-newkey ec -pkeyopt ec_paramgen_curve:P-256 -nodes -keyout -"
    name = "-subj /CN=rrmq -addext subjectAltName=IP:127.0.0.1"
    command = f"openssl req -x509 {key} {name}".split()
    file.write_bytes(subprocess.run(command, check=True, capture_output=True).stdout)
    return file


@pytest.fixture
async def serve(certificate: Path) -> AsyncIterator[Serve]:
    """Starts a server on loopback, and returns its URL."""
    servers: list[asyncio.Server] = []

    async def start(handle: Handler, scheme: str = "http", *, checks_client: bool = False) -> str:
        async def accept(reader: Reader, writer: Writer) -> None:
            with closing(writer), suppress(OSError, asyncio.IncompleteReadError):
                await handle(reader, writer)

        context = ssl.create_default_context(ssl.Purpose.CLIENT_AUTH, cafile=certificate)
        context.load_cert_chain(certificate)
        context.verify_mode = ssl.CERT_REQUIRED if checks_client else ssl.CERT_NONE
        server = await asyncio.start_server(
            accept, "127.0.0.1", 0, ssl=context if scheme == "https" else None
        )
        servers.append(server)
        return f"{scheme}://127.0.0.1:{server.sockets[0].getsockname()[1]}"

    yield start
    for server in servers:
        server.close()


@pytest.fixture(params=["blocking", "asyncio"])
def publish(request: pytest.FixtureRequest) -> Publish:
    """Publishes each body with its own call on one client, and returns the IDs."""

    async def run(url: str, *bodies: object, topic: str = "t", **options: Any) -> list[str]:
        if request.param == "asyncio":
            async with rrmq.connect_async(url, **options) as client:
                return [(await client.topic(topic).publish(body)).id for body in bodies]
        with rrmq.connect(url, **options) as blocking:
            return [(await asyncio.to_thread(blocking.topic(topic).publish, body)).id for body in bodies]

    return run


async def relay(port: int, reader: Reader, writer: Writer, first: bytes = b"") -> None:
    async def copy(source: Reader, sink: Writer) -> None:
        with closing(sink), suppress(OSError):
            while data := await source.read(65536):
                sink.write(data)

    far_reader, far_writer = await asyncio.open_connection("127.0.0.1", port)
    far_writer.write(first)
    await asyncio.gather(copy(reader, far_writer), copy(far_reader, writer))


@pytest.fixture
def to_node(cluster: Cluster) -> Handler:
    return partial(relay, parse_address(until(cluster.find_leader)).port)


async def read_request(reader: Reader) -> bytes:
    head = await reader.readuntil(b"\r\n\r\n")
    await reader.readexactly(int(re.findall(rb"Content-Length: (\d+)", head)[0]))
    return head


async def test_a_large_job_passes_through_mutual_tls(
    serve: Serve, to_node: Handler, publish: Publish, topic: rrmq.Topic, certificate: Path
) -> None:
    url, body = await serve(to_node, "https", checks_client=True), os.urandom(3_000_000)
    context = ssl.create_default_context(cafile=certificate)
    context.load_cert_chain(certificate)
    [id] = await publish(url, body, topic=topic.name, ssl_context=context)

    async def handle(job: rrmq.AsyncJob) -> None:
        job.emit(job.body == body)

    async with rrmq.connect_async(url, ssl_context=context) as client:
        client.topic(topic.name).start(handle)
        events = [each async for each in client.topic(topic.name).output(id)]
    assert [getattr(each, "value", None) for each in events] == [True]


@pytest.mark.usefixtures("three_attempts")
@pytest.mark.parametrize(("host", "is_trusted"), [("127.0.0.1", False), ("localhost", True)])
async def test_a_certificate_needs_a_trusted_issuer_and_the_right_name(
    serve: Serve, to_node: Handler, publish: Publish, certificate: Path, host: str, is_trusted: bool
) -> None:
    url = (await serve(to_node, "https")).replace("127.0.0.1", host)
    context = ssl.create_default_context(cafile=certificate) if is_trusted else None
    with pytest.raises(rrmq.RrmqError, match="CERTIFICATE_VERIFY_FAILED") as raised:
        await publish(url, 1, ssl_context=context)
    assert (raised.value.code, raised.value.outcome) == ("unreachable", "none")


async def test_a_worker_waits_for_a_bad_certificate_to_be_replaced(
    to_node: Handler, topic: rrmq.Topic, certificate: Path, tmp_path: Path, caplog: pytest.LogCaptureFixture
) -> None:
    writers: list[Writer] = []
    bodies: asyncio.Queue[object] = asyncio.Queue()

    async def accept(reader: Reader, writer: Writer) -> None:
        writers.append(writer)
        await to_node(reader, writer)

    async def handle(job: rrmq.AsyncJob) -> None:
        bodies.put_nowait(job.body)

    presented = ssl.create_default_context(ssl.Purpose.CLIENT_AUTH)
    presented.load_cert_chain(certificate)
    trusted = ssl.create_default_context(cafile=certificate)
    with closing(await asyncio.start_server(accept, "127.0.0.1", 0, ssl=presented)) as server:
        url = f"https://127.0.0.1:{server.sockets[0].getsockname()[1]}"
        async with rrmq.connect_async(url, ssl_context=trusted, timeout=2) as client:
            client.topic(topic.name).start(handle)
            await client.topic(topic.name).wait_for(topic.publish("before").id)
            assert bodies.get_nowait() == "before"

            presented.load_cert_chain(create_certificate(tmp_path / "other.pem"))
            deadline = time.monotonic() + TIMEOUT
            while "CERTIFICATE_VERIFY_FAILED" not in caplog.text:
                assert time.monotonic() < deadline
                # A handshake that was in progress can still succeed with the first certificate.
                while writers:
                    writers.pop().transport.abort()
                await asyncio.sleep(0.05)

            presented.load_cert_chain(certificate)
            topic.publish("after")
            assert await asyncio.wait_for(bodies.get(), TIMEOUT) == "after"


@pytest.mark.parametrize("proxy_scheme", ["http", "https", "socks5"])
@pytest.mark.parametrize("scheme", ["http", "https"])
async def test_requests_go_through_the_proxy_of_the_environment(
    serve: Serve,
    to_node: Handler,
    publish: Publish,
    topic: rrmq.Topic,
    certificate: Path,
    monkeypatch: pytest.MonkeyPatch,
    scheme: str,
    proxy_scheme: str,
) -> None:
    url, heads = await serve(to_node, scheme), []
    port = parse_address(url).port

    async def speak_http(reader: Reader, writer: Writer) -> None:
        heads.append(head := await reader.readuntil(b"\r\n\r\n"))
        assert b"\r\nProxy-Authorization: Basic YW5uOnNAdw==\r\n" in head
        if scheme == "https":
            assert head.startswith(b"CONNECT 127.0.0.1:%d " % port)
            writer.write(b"HTTP/1.1 200 Connection established\r\n\r\n")
        else:
            assert head.startswith(b"POST http://127.0.0.1:%d/v1/" % port)
        await relay(port, reader, writer, b"" if scheme == "https" else head.replace(url.encode(), b""))

    async def speak_socks(reader: Reader, writer: Writer) -> None:
        for expected, reply in (
            (b"\5\1\2", b"\5\2"),
            (b"\1\3ann\3s@w", b"\1\0"),
            (b"\5\1\0\1\x7f\0\0\1" + port.to_bytes(2, "big"), b"\5\0\0\1" + bytes(6)),
        ):
            assert await reader.readexactly(len(expected)) == expected
            writer.write(reply)
        heads.append(b"")
        await relay(port, reader, writer)

    proxy = await serve(speak_socks if proxy_scheme == "socks5" else speak_http, proxy_scheme)
    monkeypatch.setenv(f"{scheme.upper()}_PROXY", proxy.replace("://", "://ann:s%40w@"))
    monkeypatch.setenv("SSL_CERT_FILE", str(certificate))
    await publish(url, "x" * 100_000, topic=topic.name)
    monkeypatch.setenv("NO_PROXY", "127.0.0.1")
    await publish(url, 2, topic=topic.name)
    assert len(heads) == 1


@pytest.mark.parametrize(
    "exempt",
    [
        *("", "*", "a.test", ".a.test", "A.test", "b.test, a.test", "a.test:7001", "a.test:1", "localhost"),
        *("10.0.0.1", "10.0.0.0/8", "::1", "http://a.test", "https://a.test", "all://*.a.test"),
    ],
)
def test_no_proxy_means_what_it_means_to_httpx(monkeypatch: pytest.MonkeyPatch, exempt: str) -> None:
    monkeypatch.setenv("ALL_PROXY", "127.0.0.1:1")
    monkeypatch.setenv("NO_PROXY", exempt)
    with httpx.Client(verify=False) as oracle:
        for host in ("a.test", "x.a.test", "xa.test", "localhost", "10.0.0.1", "[::1]"):
            for url in (f"http://{host}", f"http://{host}:7001", f"https://{host}:7001"):
                is_direct = oracle._transport_for_url(httpx.URL(url)) is oracle._transport
                assert (find_proxy(parse_address(url)) is None) == is_direct, url


SYSTEM_PROXY = """
import os, ssl, sys, types, uuid
pid, settings = os.getpid(), sys.modules.setdefault("_scproxy", types.ModuleType("_scproxy"))
settings._get_proxies = lambda: {"http": "http://proxy.test"} if os.getpid() == pid else os.abort()
settings._get_proxy_settings = lambda: {"exclude_simple": True, "exceptions": ["*.local", "10.1/16"]}
import asyncio
sys.platform = "darwin"
from rrmq._platform.connector import find_proxy
from rrmq._platform.http import parse_address

def show(*hosts):
    print([each for each in hosts if find_proxy(parse_address(f"http://{each}:7001"))], flush=True)

show("a.test", "a.local", "simple", "10.1.2.3", "10.2.0.1", "127.0.0.1", "[::1]", "localhost")
if os.fork() == 0:
    show("a.test", "a.local", "new.test")
else:
    os.wait()
"""


def test_the_proxy_of_macos_skips_its_exceptions_and_is_not_looked_up_in_a_fork() -> None:
    env = {**os.environ, "PYTHONPATH": os.pathsep.join(sys.path)}
    printed = subprocess.check_output([sys.executable, "-c", SYSTEM_PROXY], env=env, text=True)
    assert printed.splitlines() == ["['a.test', '10.2.0.1']", "['a.test']"]


async def test_a_url_can_have_a_path_and_a_password(serve: Serve, publish: Publish) -> None:
    heads = []

    async def handle(reader: Reader, writer: Writer) -> None:
        while True:
            heads.append((await read_request(reader), writer))
            writer.write(ACCEPTED)

    await publish((await serve(handle)).replace("://", "://ann:s%40w@") + "/queue é/", 1, 2)
    [(head, first), (_, second)] = heads
    assert head.startswith(b"POST /queue%20%C3%A9/v1/topics/t/messages ")
    assert b"\r\nAuthorization: Basic YW5uOnNAdw==\r\n" in head
    assert first is second


RESPONSES = {
    "chunked": HEAD + b"Transfer-Encoding: chunked\r\n\r\n%x\r\n%b\r\n0\r\n\r\n" % (len(RECEIPT), RECEIPT),
    "of known length": ACCEPTED,
    "ended by closing": HEAD.replace(b"1.1", b"1.0") + b"\r\n" + RECEIPT,
    "after an informational response": b"HTTP/1.1 103 Early Hints\r\nLink: </a>\r\n\r\n" + ACCEPTED,
}


@pytest.mark.parametrize("size", [7, 100])
@pytest.mark.parametrize("form", RESPONSES)
async def test_a_response_can_arrive_in_any_form(
    serve: Serve, publish: Publish, form: str, size: int
) -> None:
    async def handle(reader: Reader, writer: Writer) -> None:
        await read_request(reader)
        for start in range(0, len(RESPONSES[form]), size):
            writer.write(RESPONSES[form][start : start + size])
            await asyncio.sleep(0.001)

    assert await publish(await serve(handle), 1) == ["1-1"]


@pytest.mark.usefixtures("three_attempts")
@pytest.mark.parametrize(
    ("response", "code", "outcome"),
    [
        (b"", "unreachable", "unknown"),
        (ACCEPTED[:-1], "unreachable", "unknown"),
        (b"SSH-2.0-OpenSSH\r\n", "unreachable", "unknown"),
        (b"HTTP/1.1 307 Moved\r\nLocation: /other\r\nContent-Length: 0\r\n\r\n", "unexpected-reply", "none"),
        (None, "timeout", "unknown"),
    ],
    ids=["empty", "truncated", "not HTTP", "redirect", "silence"],
)
async def test_a_bad_response_reports_its_outcome(
    serve: Serve,
    publish: Publish,
    monkeypatch: pytest.MonkeyPatch,
    response: bytes | None,
    code: str,
    outcome: str,
) -> None:
    async def handle(reader: Reader, writer: Writer) -> None:
        await read_request(reader)
        writer.write(await reader.read() if response is None else response)

    if response is None:
        monkeypatch.setattr("rrmq._transport.transport.RESPONSE_SECONDS", 0.2)
    with pytest.raises(rrmq.RrmqError) as raised:
        await publish(await serve(handle), 1)
    assert (raised.value.code, raised.value.outcome) == (code, outcome)


@pytest.mark.usefixtures("three_attempts")
async def test_a_refused_connection_has_no_effect(publish: Publish) -> None:
    with pytest.raises(rrmq.RrmqError) as raised:
        await publish(f"http://127.0.0.1:{find_free_ports(1)[0]}", 1)
    assert raised.value.outcome == "none"


async def test_a_refusal_arrives_before_the_request_is_sent(serve: Serve) -> None:
    async def refuse(reader: Reader, writer: Writer) -> None:
        await reader.readuntil(b"\r\n\r\n")
        writer.write(b"HTTP/1.1 413 Too Large\r\nContent-Length: 0\r\n\r\n")

    with rrmq.connect(await serve(refuse)) as client, pytest.raises(rrmq.RrmqError) as raised:
        await asyncio.to_thread(client.topic("t").publish, bytes(8_000_000))
    assert (raised.value.code, raised.value.outcome) == ("body-too-large", "none")


async def test_a_connection_that_the_server_has_closed_is_not_used(serve: Serve) -> None:
    responses = [b"HTTP/1.1 404 Not Found\r\nContent-Length: 0\r\n\r\n", ACCEPTED]
    closed = asyncio.Event()

    async def handle(reader: Reader, writer: Writer) -> None:
        await read_request(reader)
        writer.write(responses.pop())
        writer.close()
        await writer.wait_closed()
        closed.set()

    with rrmq.connect(await serve(handle)) as client:
        await asyncio.to_thread(client.topic("t").publish, 1)
        await closed.wait()
        with pytest.raises(rrmq.RrmqError, match="404") as raised:
            await asyncio.to_thread(client.topic("t").publish, 2)
    assert raised.value.outcome == "none"


async def test_a_cancelled_call_and_a_dropped_client_close_their_connections(serve: Serve) -> None:
    events: asyncio.Queue[str] = asyncio.Queue()

    async def handle(reader: Reader, writer: Writer) -> None:
        if b"/answered/" in await read_request(reader):
            writer.write(ACCEPTED)
        else:
            events.put_nowait("received")
        await reader.read()
        events.put_nowait("closed")

    client = rrmq.connect_async(await serve(handle))
    call = asyncio.create_task(client.topic("ignored").publish(1))
    assert await events.get() == "received"
    call.cancel()
    assert await events.get() == "closed"
    await client.topic("answered").publish(2)
    del client, call
    for _ in range(TIMEOUT * 10):
        gc.collect()
        await asyncio.sleep(0.1)
        if not events.empty():
            break
    assert events.get_nowait() == "closed"


def test_the_response_to_an_interrupted_call_does_not_reach_the_next_call(topic: rrmq.Topic) -> None:
    waiting = topic.publish(1)
    previous = signal.signal(signal.SIGALRM, signal.default_int_handler)
    try:
        with pytest.raises(KeyboardInterrupt):
            signal.setitimer(signal.ITIMER_REAL, 0.1)
            topic.wait_for(waiting.id)
    finally:
        signal.signal(signal.SIGALRM, previous)
    assert topic.publish(2).id != waiting.id


@pytest.mark.parametrize(
    ("token", "sent"),
    [(None, b"admin"), ("", b"admin"), ("own", b"own"), ("own\n", b"own"), ("\ufeffown\r\n", b"own")],
)
async def test_a_client_without_a_token_sends_its_admin_token(
    serve: Serve, publish: Publish, token: str | None, sent: bytes
) -> None:
    heads: list[bytes] = []

    async def accept(reader: Reader, writer: Writer) -> None:
        heads.append(await reader.readuntil(b"\r\n\r\n"))
        writer.write(ACCEPTED)
        await reader.read()

    await publish(await serve(accept), 1, token=token, admin_token="admin\n")
    assert b"Bearer %b\r\n" % sent in heads[0]
