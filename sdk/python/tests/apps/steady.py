"""Pushes to the keys in its arguments ten times a second, and prints how many % were slow."""

import asyncio
import sys

from gopush import AsyncGopush

SECONDS = 5
SLOW_SECONDS = 0.5

gopush = AsyncGopush()


async def is_slow(key: str) -> bool:
    done, _ = await asyncio.wait([asyncio.create_task(gopush.push(key, 1))], timeout=SLOW_SECONDS)
    return not (done and done.pop().result())


async def main() -> None:
    calls = []
    for _ in range(10 * SECONDS):
        calls += [asyncio.create_task(is_slow(key)) for key in sys.argv[1:]]
        await asyncio.sleep(0.1)
    print(100 * sum(await asyncio.gather(*calls)) / len(calls))


asyncio.run(main())
