"""The two transports, which perform the steps of a call.

They use the connection pools of httpx2 without its clients. So they follow no redirects, keep no
cookies, and do not send requests for a local node to the proxy in HTTP_PROXY.
"""

import asyncio
import os
import ssl
import time
from collections.abc import Awaitable, Callable
from contextlib import aclosing, closing
from functools import partial
from typing import TypeVar, cast

import httpx2

from ._steps import Steps, Wait

T = TypeVar("T")

# With more requests at once, a request waits, and fails as "unreachable" after its timeout.
_MAX_CONNECTIONS = 100
_LIMITS = httpx2.Limits(
    max_connections=_MAX_CONNECTIONS, max_keepalive_connections=_MAX_CONNECTIONS
)


def _sleep(step: Wait) -> None:
    time.sleep(step.seconds or 0)


async def _sleep_async(step: Wait) -> None:
    await asyncio.sleep(step.seconds or 0)


class Transport:
    """Performs steps in the calling thread. Any number of threads may use it at once."""

    def __init__(self, ssl_context: ssl.SSLContext | None, proxy: str | None) -> None:
        self._new_pool = partial(
            httpx2.HTTPTransport, ssl_context or True, proxy=proxy, limits=_LIMITS
        )
        # A forked worker must not use the sockets of its parent, so each process has its own pool.
        self._pools: dict[int, httpx2.HTTPTransport] = {}

    def run(self, steps: Steps[T], wait: Callable[[Wait], object] = _sleep) -> T:
        try:
            step = next(steps)
            while True:
                try:
                    result = wait(step) if isinstance(step, Wait) else self._exchange(step)
                except httpx2.RequestError as error:
                    step = steps.throw(error)
                else:
                    step = steps.send(result)
        except StopIteration as end:
            return cast(T, end.value)
        finally:
            steps.close()

    def close(self) -> None:
        if pool := self._pools.pop(os.getpid(), None):
            pool.close()

    def _exchange(self, request: httpx2.Request) -> httpx2.Response:
        process = os.getpid()
        pool = self._pools.get(process) or self._pools.setdefault(process, self._new_pool())
        with closing(pool.handle_request(request)) as response:
            response.read()
        return response


class AsyncTransport:
    """Performs steps in one event loop."""

    def __init__(self, ssl_context: ssl.SSLContext | None, proxy: str | None) -> None:
        self._new_pool = partial(_AsyncPool, ssl_context, proxy)
        self._pools: dict[int, _AsyncPool] = {}

    async def run(
        self, steps: Steps[T], wait: Callable[[Wait], Awaitable[None]] = _sleep_async
    ) -> T:
        try:
            step = next(steps)
            while True:
                try:
                    result = await (wait(step) if isinstance(step, Wait) else self._exchange(step))
                except httpx2.RequestError as error:
                    step = steps.throw(error)
                else:
                    step = steps.send(result)
        except StopIteration as end:
            return cast(T, end.value)
        finally:
            steps.close()

    async def close(self) -> None:
        pool = self._pools.pop(os.getpid(), None)
        if pool and pool.loop is asyncio.get_running_loop():
            await pool.close()

    async def _exchange(self, request: httpx2.Request) -> httpx2.Response:
        process = os.getpid()
        if process not in self._pools:
            self._pools[process] = self._new_pool()
        return await self._pools[process].exchange(request)


class _AsyncPool:
    """The connections of one event loop.

    For each request, the pool of httpx2 scans all waiting requests and polls all idle sockets. With
    hundreds of tasks, that costs more than the request. So each connection is a pool of its own.
    """

    def __init__(self, ssl_context: ssl.SSLContext | None, proxy: str | None) -> None:
        self.loop = asyncio.get_running_loop()
        context = ssl_context or httpx2.create_ssl_context()
        limits = httpx2.Limits(max_connections=1)
        self._connect = partial(httpx2.AsyncHTTPTransport, context, proxy=proxy, limits=limits)
        self._free = asyncio.Semaphore(_MAX_CONNECTIONS)
        self._idle: list[httpx2.AsyncHTTPTransport] = []
        self._is_closed = False

    async def close(self) -> None:
        """Close the idle connections now, and the others after their requests."""
        self._is_closed = True
        while self._idle:
            await self._idle.pop().aclose()

    async def exchange(self, request: httpx2.Request) -> httpx2.Response:
        if self.loop is not asyncio.get_running_loop():
            raise RuntimeError(
                "the connections of this AsyncGopush belong to another event loop; use the "
                "blocking client Gopush instead of asyncio.run or async_to_sync, or call aclose "
                "before each loop ends"
            )
        deadline = time.monotonic() + request.extensions["timeout"]["pool"]
        async with self._free:
            if time.monotonic() > deadline:
                raise httpx2.PoolTimeout("all connections of this client are busy")
            return await self._send(request)

    async def _send(self, request: httpx2.Request) -> httpx2.Response:
        connection = self._idle.pop() if self._idle else self._connect()
        try:
            async with aclosing(await connection.handle_async_request(request)) as response:
                await response.aread()
        except ssl.SSLError as error:  # Only the blocking pool converts this error by itself.
            raise httpx2.ReadError(str(error)) from error
        # After an error or a cancellation, httpx2 closes the connection, so it is not kept.
        self._idle.append(connection)
        if self._is_closed:
            await self.close()
        return response
