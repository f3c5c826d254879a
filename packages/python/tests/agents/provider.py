"""A mock of OpenAI's HTTP API for chat completions, on loopback."""

import json
import re
import threading
from collections.abc import Callable, Iterator, Sequence
from contextlib import suppress
from dataclasses import dataclass, field
from http.server import BaseHTTPRequestHandler, ThreadingHTTPServer
from typing import Any

from openai import AsyncOpenAI
from pydantic_ai.models.openai import OpenAIChatModel
from pydantic_ai.providers.openai import OpenAIProvider

Json = dict[str, Any]
USAGE = {"prompt_tokens": 10, "completion_tokens": 5, "total_tokens": 15}


@dataclass
class Reply:
    text: str = ""
    calls: Sequence[tuple[str, Json]] = ()
    """The names and arguments of tool calls. Every reply numbers their IDs from 0, as some providers do."""
    status: int = 200
    headers: dict[str, str] = field(default_factory=dict)
    on_token: Callable[[int], object] = lambda _: None
    """Runs before each token of a stream. It can raise `ConnectionError` to cut the stream off."""

    def list_calls(self) -> list[Json]:
        return [
            {
                "id": f"call_{at}",
                "type": "function",
                "function": {"name": name, "arguments": json.dumps(args)},
            }
            for at, (name, args) in enumerate(self.calls)
        ]

    def list_deltas(self) -> Iterator[Json]:
        for at, token in enumerate(re.findall(r"\S+\s*", self.text)):
            self.on_token(at)
            yield {"content": token}
        for index, call in enumerate(self.list_calls()):
            function = call["function"]
            yield {"tool_calls": [{**call, "index": index, "function": {**function, "arguments": ""}}]}
            for piece in re.findall(r".{1,5}", function["arguments"]):
                yield {"tool_calls": [{"index": index, "function": {"arguments": piece}}]}


def count_turns(request: Json) -> int:
    return sum(each["role"] == "assistant" for each in request["messages"])


def list_results(request: Json) -> list[str]:
    return [each["content"] for each in request["messages"] if each["role"] == "tool"]


def call_tools(*turns: Sequence[tuple[str, Json]]) -> Callable[[Json], Reply]:
    """Returns a script that makes these calls, and then answers with their results."""

    def respond(request: Json) -> Reply:
        turn = count_turns(request)
        return Reply(calls=turns[turn]) if turn < len(turns) else Reply(" | ".join(list_results(request)))

    return respond


def create_model(url: str) -> OpenAIChatModel:
    client = AsyncOpenAI(base_url=url, api_key="none", max_retries=0, timeout=600)
    return OpenAIChatModel("gpt-4o", provider=OpenAIProvider(openai_client=client))


class Provider(ThreadingHTTPServer):
    request_queue_size = 128

    def __init__(self) -> None:
        super().__init__(("127.0.0.1", 0), _Handler)
        self.url = f"http://127.0.0.1:{self.server_port}/v1"
        self.respond: Callable[[Json], Reply] = lambda _: Reply("Hello.")
        self.requests: list[Json] = []
        threading.Thread(target=self.serve_forever, args=(0.01,), daemon=True).start()

    def __exit__(self, *_: object) -> None:
        self.shutdown()
        self.server_close()


class _Handler(BaseHTTPRequestHandler):
    protocol_version = "HTTP/1.1"
    disable_nagle_algorithm = True
    server: Provider

    def log_message(self, format: str, *args: object) -> None:
        pass

    def handle(self) -> None:
        with suppress(ConnectionError):
            super().handle()

    def do_POST(self) -> None:
        request = json.loads(self.rfile.read(int(self.headers["content-length"])))
        self.server.requests.append(request)
        reply = self.server.respond(request)
        is_stream = reply.status == 200 and request.get("stream")
        self.send_response(reply.status)
        content_type = "text/event-stream" if is_stream else "application/json"
        for header in {"content-type": content_type, "transfer-encoding": "chunked", **reply.headers}.items():
            self.send_header(*header)
        self.end_headers()
        common = {"id": "chatcmpl-1", "created": 1, "model": request["model"]}
        end = {"index": 0, "finish_reason": "tool_calls" if reply.calls else "stop"}
        if is_stream:
            common["object"] = "chat.completion.chunk"
            for delta in reply.list_deltas():
                self._write(f"data: {json.dumps({**common, 'choices': [{'index': 0, 'delta': delta}]})}\n\n")
            last = {**common, "choices": [{**end, "delta": {}}], "usage": USAGE}
            self._write(f"data: {json.dumps(last)}\n\ndata: [DONE]\n\n")
        elif reply.status == 200:
            message = {"role": "assistant", "content": reply.text or None, "tool_calls": reply.list_calls()}
            choices = [{**end, "message": message}]
            self._write(
                json.dumps({**common, "object": "chat.completion", "choices": choices, "usage": USAGE})
            )
        else:
            self._write(json.dumps({"error": {"message": reply.text, "type": "error"}}))
        self._write("")

    def _write(self, text: str) -> None:
        data = text.encode()
        self.wfile.write(b"%x\r\n%b\r\n" % (len(data), data))
