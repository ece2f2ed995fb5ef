"""Measures the package against a real node. "tasks.sh bench" runs it."""

import argparse
import asyncio
import inspect
import multiprocessing
import os
import resource
import socket
import ssl
import statistics
import subprocess
import sys
import tempfile
import time
from collections.abc import AsyncIterator, Callable
from contextlib import suppress
from functools import partial
from pathlib import Path
from urllib.parse import urlsplit

import httpx2

from gopush import AsyncGopush, Gopush
from gopush.testing import Node

ROUNDS = 10
PUSHES_PER_ROUND = 100
ANSWERS = 200
CHUNKS_PER_SECOND = 50


async def cpu_time(push: Callable[[], object]) -> float:
    """Return this process's CPU time for one push, in microseconds."""
    start = time.process_time()
    for _ in range(PUSHES_PER_ROUND):
        result = push()
        if inspect.isawaitable(result):
            result = await result
        if isinstance(result, httpx2.Response):
            result.raise_for_status()
    return (time.process_time() - start) / PUSHES_PER_ROUND * 1e6


async def compare(name: str, push: Callable[[], object], request: Callable[[], object]) -> None:
    """Print the median CPU times of a push and of a bare request, from alternating rounds."""
    pushes, requests = [], []
    for _ in range(ROUNDS):
        pushes.append(await cpu_time(push))
        requests.append(await cpu_time(request))
    ours, bare = statistics.median(pushes), statistics.median(requests)
    print(f"{name}: {ours:.0f} us, bare request: {bare:.0f} us, ratio: {ours / bare:.2f}")


async def compare_pushes(node: Node) -> None:
    """Compare each client with a bare request on an open connection."""
    data = {"text": "Your order has shipped.", "order": 4711}
    url = f"{node.admin_url}/v1/push/inbox:%2342"
    headers = {"Authorization": f"Bearer {node.api_key}"}
    pairs = [
        (node.backend, httpx2.Client(headers=headers, trust_env=False)),
        (
            AsyncGopush(node.admin_url, api_key=node.api_key),
            httpx2.AsyncClient(headers=headers, trust_env=False),
        ),
    ]
    for client, http in pairs:
        push = partial(client.push, "inbox:#42", data)
        await compare(type(client).__name__, push, partial(http.post, url, json=data))


async def compare_new_connections(url: str, api_key: str) -> None:
    """Compare an occasional push, which opens a connection, with a bare request that does so."""
    context = ssl.create_default_context()
    options = {
        "verify": context,
        "headers": {"Authorization": f"Bearer {api_key}"},
        "trust_env": False,
    }
    blocking, asynchronous = Gopush(url, api_key=api_key), AsyncGopush(url, api_key=api_key)

    def push() -> None:
        with blocking:
            blocking.push("news", 1)

    def post() -> httpx2.Response:
        return httpx2.post(f"{url}/v1/push/news", json=1, **options)

    async def push_async() -> None:
        async with asynchronous:
            await asynchronous.push("news", 1)

    async def post_async() -> httpx2.Response:
        async with httpx2.AsyncClient(**options) as http:
            return await http.post(f"{url}/v1/push/news", json=1)

    await compare("Gopush", push, post)
    await compare("AsyncGopush", push_async, post_async)


def measure_https(node: Node, folder: Path) -> None:
    command = """openssl req -x509 -newkey ec -pkeyopt ec_paramgen_curve:P-256 -nodes -keyout key
        -out cert -subj /CN=node -addext subjectAltName=IP:127.0.0.1"""
    subprocess.run(command.split(), cwd=folder, check=True, capture_output=True)
    system = Path(ssl.get_default_verify_paths().cafile).read_bytes()
    (folder / "authorities").write_bytes(system + (folder / "cert").read_bytes())
    # Only OpenSSL sees this variable, so the file stands for the system's authorities.
    os.environ.pop("SSL_CERT_FILE", None)
    os.environ.pop("SSL_CERT_DIR", None)
    os.putenv("SSL_CERT_FILE", folder / "authorities")
    asyncio.run(compare_new_connections(f"https://{start_proxy(node, 0, folder)}", node.api_key))


def start_proxy(node: Node, delay: float, tls_folder: Path | None = None) -> str:
    """Start a proxy that makes the node slow or adds TLS, and return its address."""
    listener = socket.create_server(("127.0.0.1", 0), backlog=ANSWERS)
    listener.setsockopt(socket.IPPROTO_TCP, socket.TCP_NODELAY, 1)
    arguments = (listener, urlsplit(node.admin_url).port, delay, tls_folder)
    multiprocessing.Process(target=run_proxy, args=arguments, daemon=True).start()
    return f"127.0.0.1:{listener.getsockname()[1]}"


def run_proxy(listener: socket.socket, port: int, delay: float, tls_folder: Path | None) -> None:
    context = None
    if tls_folder:
        context = ssl.SSLContext(ssl.PROTOCOL_TLS_SERVER)
        context.load_cert_chain(tls_folder / "cert", tls_folder / "key")

    async def copy(source: asyncio.StreamReader, to: asyncio.StreamWriter, delay: float) -> None:
        with suppress(ConnectionError):
            while data := await source.read(1 << 16):
                await asyncio.sleep(delay)
                to.write(data)
        to.close()

    async def relay(reader: asyncio.StreamReader, writer: asyncio.StreamWriter) -> None:
        from_node, to_node = await asyncio.open_connection("127.0.0.1", port)
        await asyncio.gather(copy(reader, to_node, 0), copy(from_node, writer, delay))

    async def serve() -> None:
        server = await asyncio.start_server(relay, sock=listener, backlog=ANSWERS, ssl=context)
        await server.serve_forever()

    asyncio.run(serve())


async def model(chunks: int, size: int) -> AsyncIterator[str]:
    start = time.monotonic()
    for n in range(chunks):
        await asyncio.sleep(start + n / CHUNKS_PER_SECOND - time.monotonic())
        yield str(n).rjust(size)


def peak_mebibytes() -> int:
    unit = 1 if sys.platform == "darwin" else 1024
    return resource.getrusage(resource.RUSAGE_SELF).ru_maxrss * unit >> 20


async def write_answers(gopush: AsyncGopush, chunks: int, size: int) -> None:
    writers = await asyncio.gather(
        *(gopush.create_stream(f"answer:{n}", type="text") for n in range(ANSWERS))
    )
    start, start_cpu = time.monotonic(), time.process_time()
    answers = asyncio.gather(*(writer.write_all(model(chunks, size)) for writer in writers))
    memory = [peak_mebibytes()]
    while not answers.done():
        await asyncio.wait([answers], timeout=2)
        memory.append(peak_mebibytes())
    print(
        f"{time.monotonic() - start:.1f} s, of which CPU: {time.process_time() - start_cpu:.1f} s"
    )
    print("peak memory in MiB, every 2 s:", *memory)
    await answers
    await gopush.aclose()


def measure_answers(node: Node, args: argparse.Namespace) -> None:
    chunks = args.seconds * CHUNKS_PER_SECOND
    gopush = AsyncGopush(f"http://{start_proxy(node, args.delay)}", api_key=node.api_key)
    asyncio.run(write_answers(gopush, chunks, args.size))
    expected = "".join(str(n).rjust(args.size) for n in range(chunks))
    for n in range(ANSWERS):
        if "".join(node.backend.iter_stream(f"answer:{n}")) != expected:
            sys.exit(f"answer {n} differs from what its model has yielded")
    print(f"all {ANSWERS * chunks} chunks were stored once and in order")


def main() -> None:
    parser = argparse.ArgumentParser(description=__doc__)
    parser.add_argument("benchmark", choices=["push", "https", "answers"])
    parser.add_argument("--binary", default="gopush", help="the program of the node")
    parser.add_argument("--seconds", type=int, default=20, help="the length of each answer")
    parser.add_argument("--size", type=int, default=5, help="the bytes of each chunk")
    parser.add_argument("--delay", type=float, default=0, help="the seconds that a response takes")
    args = parser.parse_args()
    with Node(binary=args.binary) as node:
        if args.benchmark == "push":
            asyncio.run(compare_pushes(node))
        elif args.benchmark == "https":
            with tempfile.TemporaryDirectory() as folder:
                measure_https(node, Path(folder))
        else:
            measure_answers(node, args)


if __name__ == "__main__":
    main()
