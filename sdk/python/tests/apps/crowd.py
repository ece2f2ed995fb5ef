"""Pushes from many callers at once. As a program, it ends right after its last push."""

import sys

if __name__ == "__main__" and sys.argv[1].startswith("gevent"):
    import gevent.monkey

    gevent.monkey.patch_all(thread=sys.argv[1] == "gevent")

import asyncio
import threading

from gopush import AsyncGopush, Gopush, _share

CALLERS, PUSHES = 70, 2
TEXT = "x" * 15_000  # A full group of these messages is the largest shared request.

group_sizes: list[int] = []
_attempt = _share._Group.attempt


def _record_size(group):
    group_sizes.append(len(group.calls))
    return _attempt(group)


_share._Group.attempt = _record_size


def push(gopush: Gopush, key: str, caller: int) -> None:
    for n in range(PUSHES):
        gopush.push(key, [caller, n, TEXT])


def in_threads(gopush: Gopush, key: str) -> None:
    group_sizes.clear()
    threads = [threading.Thread(target=push, args=[gopush, key, n]) for n in range(CALLERS)]
    for thread in threads:
        thread.start()
    for thread in threads:
        thread.join()
    assert max(group_sizes) > 1


async def in_tasks(gopush: AsyncGopush, key: str) -> None:
    async def push(caller: int) -> None:
        for n in range(PUSHES):
            await gopush.push(key, [caller, n, TEXT])

    group_sizes.clear()
    await asyncio.gather(*map(push, range(CALLERS)))
    assert max(group_sizes) > 1


def in_greenlets(gopush: Gopush, key: str) -> None:
    """The first four calls are killed. Two of them have opened the group of the other calls."""
    victims = [gevent.spawn(gopush.push, f"{key}-victim", n) for n in range(4)]
    others = [gevent.spawn(push, gopush, key, n) for n in range(CALLERS)]
    gevent.sleep(0)
    gevent.killall(victims)
    gevent.joinall(others, raise_error=True)
    assert bool(group_sizes) == gevent.monkey.is_module_patched("threading")


if __name__ == "__main__":
    _, mode, key = sys.argv
    if mode == "tasks":
        asyncio.run(in_tasks(AsyncGopush(timeout=60, retry_for=0), key))
    elif mode == "threads":
        in_threads(Gopush(timeout=60, retry_for=0), key)
    else:
        in_greenlets(Gopush(timeout=60, retry_for=0), key)
