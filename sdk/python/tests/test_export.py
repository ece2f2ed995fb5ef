import asyncio
import socket
from concurrent.futures import ThreadPoolExecutor
from threading import Event

import pytest
from support import PATIENCE, fails_with, refusal

from gopush import AsyncGopush, Gopush

FIRST = b'{"type":"user","data":{}}\n'


def test_export_is_repeated_until_it_begins(connect, proxy):
    gopush = connect(url=proxy.url)
    text = "ü\u0085\u2028\n" * 20_000
    gopush.push("inbox:#exported", {"text": text})
    proxy.script = [refusal(503, "busy")]
    *_, message, end = gopush.export_user("exported")
    assert message["data"]["payload"] == {"text": text}
    assert end["type"] == "end"


@pytest.mark.parametrize(
    ("body", "code"),
    [
        (b"", "unavailable"),
        (FIRST, "unavailable"),
        (FIRST + b'{"type":"end"', "unavailable"),
        (b"<html>\n", "bad_response"),
        (b"[]\n", "bad_response"),
    ],
)
def test_export_without_its_last_line_fails(connect, proxy, body, code):
    proxy.script = [(200, {}, body)]
    with fails_with(code):
        list(connect(url=proxy.url).export_user("42"))


@pytest.mark.parametrize("is_async", [False, True])
def test_export_yields_lines_before_the_response_breaks(is_async):
    has_line = Event()

    def serve():
        with listener.accept()[0] as connection:
            connection.recv(4096)
            connection.sendall(b"HTTP/1.1 200 OK\r\nContent-Length: 999\r\n\r\n" + FIRST)
            return has_line.wait(PATIENCE)

    async def read(url):
        if is_async:
            async for _ in AsyncGopush(url=url, timeout=PATIENCE).export_user("42"):
                has_line.set()
        else:
            for _ in Gopush(url=url, timeout=PATIENCE).export_user("42"):
                has_line.set()

    with socket.create_server(("127.0.0.1", 0)) as listener, ThreadPoolExecutor() as threads:
        listener.settimeout(PATIENCE)
        was_streamed = threads.submit(serve)
        with fails_with("unavailable"):
            asyncio.run(read(f"http://127.0.0.1:{listener.getsockname()[1]}"))
        assert was_streamed.result()
