"""Makes the calls of the load that main.go writes to the input, and prints each step's result."""

import asyncio
import itertools
import json
import sys
import time
from collections.abc import Callable
from concurrent.futures import ThreadPoolExecutor
from typing import Any

import redis
import redis.asyncio
from gopush import AsyncGopush, Gopush

DATA = "x" * 126


def connect(name: str, address: str, *, is_async: bool) -> Callable[[str], Any]:
    """Return the ordinary call of a client."""
    if name == "redis-py":
        module: Any = redis.asyncio if is_async else redis
        # This pool makes a call wait for a connection, as the other clients do.
        url = f"redis://{address}"
        pool = module.BlockingConnectionPool.from_url(url, max_connections=100, timeout=60)
        server = module.Redis(connection_pool=pool)
        return lambda key: server.xadd(key, {"m": json.dumps(DATA)})
    share = {"gopush": True, "gopush-unshared": False}[name]
    node = (AsyncGopush if is_async else Gopush)(f"http://{address}", share=share)
    return lambda key: node.push(key, DATA)


async def main(load: dict[str, Any]) -> None:
    is_async = load["language"] == "asyncio"
    push = connect(load["client"], load["address"], is_async=is_async)
    keys = itertools.cycle([f"k{n}" for n in range(load["keys"])])

    def call_in_thread(end: float) -> int:
        calls = 0
        while time.monotonic() < end:
            push(next(keys))
            calls += 1
        return calls

    async def call_in_task(end: float) -> int:
        calls = 0
        while time.monotonic() < end:
            await push(next(keys))
            calls += 1
        return calls

    steps = []
    for callers in load["callers"]:
        start = time.monotonic()
        ends = [start + load["seconds"]] * callers
        if is_async:
            calls = sum(await asyncio.gather(*map(call_in_task, ends)))
        else:
            with ThreadPoolExecutor(callers) as threads:
                calls = sum(threads.map(call_in_thread, ends))
        steps.append({"calls": calls, "seconds": time.monotonic() - start})
    print(json.dumps(steps))


asyncio.run(main(json.load(sys.stdin)))
