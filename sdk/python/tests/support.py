"""What several test modules share."""

import asyncio
import http.client
import importlib.util
import inspect
import json
import sys
import threading
import time
from contextlib import closing, contextmanager, suppress
from dataclasses import dataclass
from http.server import BaseHTTPRequestHandler, ThreadingHTTPServer
from urllib.parse import urlsplit

import pytest

from gopush import AsyncStreamWriter, GopushError

PATIENCE = 60  # A busy machine does not reach this time limit.
PUSH_KEY = "an-api-key-that-only-pushes-messages"
LOSE = "The node applies the request, and the connection breaks."


def need(*modules):
    """Skip a test if the environment of a newer Python lacks a library. The oldest has them all."""
    for module in modules:
        if sys.version_info >= (3, 11) and not importlib.util.find_spec(module):
            pytest.skip(f"this Python has no {module}")


def until(condition):
    deadline = time.monotonic() + PATIENCE
    while not condition():
        assert time.monotonic() < deadline, "the condition has not come true"
        time.sleep(0.01)


@contextmanager
def fails_with(code):
    with pytest.raises(GopushError) as raised:
        yield raised
    assert raised.value.code == code


def stored(node, key):
    return [message["data"] for message in node.backend.iter_messages(key)]


def read(node, key):
    """Return the chunks of a short stream, and how it has ended."""
    page = node.backend.read_stream(key)
    return page["chunks"], page["end"]


class Blocking:
    """Lets one test call both clients, by running the asynchronous one in another thread's loop."""

    def __init__(self, target, loop):
        self._target = target
        self._loop = loop

    def __getattr__(self, name):
        async def call(args, options):
            result = getattr(self._target, name)(*args, **options)
            if inspect.isasyncgen(result):
                return [item async for item in result]
            if inspect.isawaitable(result):
                result = await result
            return Blocking(result, self._loop) if isinstance(result, AsyncStreamWriter) else result

        def method(*args, **options):
            future = asyncio.run_coroutine_threadsafe(call(args, options), self._loop)
            return future.result(2 * PATIENCE)

        return method


@dataclass
class Received:
    method: str
    path: str
    headers: http.client.HTTPMessage
    body: bytes
    port: int


def refusal(status, code, headers=()):
    return status, dict(headers), json.dumps({"error": {"code": code, "message": code}}).encode()


class Proxy(ThreadingHTTPServer):
    """Records the requests to a node. Each request takes the next item of script, if there is one.

    An item is None to forward the request, LOSE, a response as (status, headers, body), or a
    function that takes the request and returns a response, or None to break the connection.
    """

    request_queue_size = 128  # Otherwise a burst of connections would wait for a second.

    def __init__(self, node):
        super().__init__(("127.0.0.1", 0), _Handler)
        self.node = node
        self.url = f"http://127.0.0.1:{self.server_port}"
        self.requests = []
        self.script = []
        self.tls = None
        threading.Thread(target=self.serve_forever, args=[0.02], daemon=True).start()

    def __exit__(self, *_):
        self.shutdown()
        self.server_close()

    def get_request(self):
        connection, address = super().get_request()
        if self.tls:
            connection = self.tls.wrap_socket(connection, server_side=True)
        return connection, address

    def forward(self, request):
        with closing(http.client.HTTPConnection(urlsplit(self.node.admin_url).netloc)) as node:
            node.request(request.method, request.path, request.body, dict(request.headers))
            response = node.getresponse()
            return response.status, dict(response.headers), response.read()

    def answer(self, request):
        self.requests.append(request)
        # A writer sends HEAD requests at times that a test cannot foresee.
        action = self.script.pop(0) if self.script and request.method != "HEAD" else None
        if action is None or action is LOSE:
            response = self.forward(request)
            return None if action is LOSE else response
        return action(request) if callable(action) else action


class _Handler(BaseHTTPRequestHandler):
    protocol_version = "HTTP/1.1"
    disable_nagle_algorithm = True

    def handle(self):
        with suppress(OSError):  # Some clients give up.
            super().handle()

    def relay(self):
        body = self.rfile.read(int(self.headers.get("Content-Length", 0)))
        request = Received(self.command, self.path, self.headers, body, self.client_address[1])
        response = self.server.answer(request)
        if response is None:
            self.close_connection = True
            return
        status, headers, body = response
        self.send_response_only(status)
        for name, value in {**headers, "Content-Length": len(body)}.items():
            if name != "Transfer-Encoding":
                self.send_header(name, value)
        self.end_headers()
        self.wfile.write(body)

    do_GET = do_HEAD = do_POST = do_PUT = do_DELETE = relay  # noqa: N815
