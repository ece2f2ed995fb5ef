"""The two transports, which perform the steps of a call.

They use the connection pools of httpx2 without its clients. So they follow no redirects, keep no
cookies, and do not send requests for a local node to the proxy in HTTP_PROXY.
"""

import asyncio
import importlib
import os
import ssl
import sys
import threading
import time
from collections.abc import AsyncIterator, Awaitable, Callable, Iterator
from contextlib import asynccontextmanager, closing, contextmanager
from typing import TypeVar, cast
from weakref import WeakValueDictionary

import httpx2

from ._async_pool import AsyncPool
from ._network import MAX_CONNECTIONS, Network, is_for_stream
from ._share import AsyncSharer, Sharer
from ._steps import Share, Steps, Wait

# httpx2 would import this library at the first request, where a greenlet could see it half loaded.
try:
    importlib.import_module("httpcore2")
except AttributeError:  # It imports Trio if that is installed, which fails under eventlet.
    sys.modules.setdefault("trio", None)  # type: ignore[arg-type]
    importlib.import_module("httpcore2")

T = TypeVar("T")

_LIMITS = httpx2.Limits(max_connections=MAX_CONNECTIONS, max_keepalive_connections=MAX_CONNECTIONS)


def _sleep(step: Wait) -> None:
    time.sleep(step.seconds or 0)


async def _sleep_async(step: Wait) -> None:
    await asyncio.sleep(step.seconds or 0)


class Transport:
    """Performs steps in the calling thread. Any number of threads may use it at once."""

    def __init__(self, network: Network) -> None:
        self._network = network
        self._pools: dict[object, httpx2.HTTPTransport] = {}
        self._sharers: dict[object, Sharer] = {}

    def __reduce__(self) -> tuple[object, ...]:
        return type(self), (self._network,)  # A copy opens its own connections.

    def run(
        self,
        steps: Steps[T],
        wait: Callable[[Wait], object] = _sleep,
        exchange: Callable[[httpx2.Request], httpx2.Response] | None = None,
    ) -> T:
        exchange = exchange or self._exchange
        try:
            step = next(steps)
            while True:
                try:
                    if isinstance(step, Share):
                        result = self._sharer().attempt(step)
                    else:
                        result = wait(step) if isinstance(step, Wait) else exchange(step)
                except httpx2.RequestError as error:
                    step = steps.throw(error)
                else:
                    step = steps.send(result)
        except StopIteration as end:
            return cast(T, end.value)
        finally:
            steps.close()

    @contextmanager
    def stream(self, steps: Steps[httpx2.Response]) -> Iterator[httpx2.Response]:
        """Perform steps on a connection of their own, and leave the successful response unread."""

        def exchange(request: httpx2.Request) -> httpx2.Response:
            response = pool.handle_request(request)
            if not response.is_success:
                response.read()
            return response

        with self._new_pool() as pool:
            yield self.run(steps, exchange=exchange)

    def close(self) -> None:
        for has_streams in (False, True):
            if pool := self._pools.pop((_current_process(), has_streams), None):
                pool.close()

    def _sharer(self) -> Sharer:
        name = _current_process()
        return self._sharers.get(name) or self._sharers.setdefault(name, Sharer(self.run))

    def _exchange(self, request: httpx2.Request) -> httpx2.Response:
        name = _current_process(), is_for_stream(request)
        pool = self._pools.get(name) or self._pools.setdefault(name, self._new_pool())
        with closing(pool.handle_request(request)) as response:
            response.read()
        return response

    def _new_pool(self) -> httpx2.HTTPTransport:
        options = self._network.pool_options()
        uses_gevent = ssl.SSLContext.__module__.startswith("gevent")
        if uses_gevent and not isinstance(options["verify"], ssl.SSLContext):
            raise RuntimeError(
                "ssl_context was created before gevent patched ssl; call gevent.monkey.patch_all() "
                "before all other imports, or name your authority in SSL_CERT_FILE instead"
            )
        return httpx2.HTTPTransport(**options, limits=_LIMITS)


def _current_process() -> object:
    """Return a value that changes when earlier pools and groups become unusable.

    A forked worker must not use the sockets of its parent, or wait for its threads. A TLS context
    or a lock stops working when gevent or eventlet replaces its class.
    """
    return os.getpid(), ssl.SSLContext, threading.Lock


class AsyncTransport:
    """Performs steps in the calling task. Any number of event loops may use it at once."""

    def __init__(self, network: Network) -> None:
        self._network = network
        self._pools: WeakValueDictionary[tuple[int, int], AsyncPool] = WeakValueDictionary()
        self._sharers: WeakValueDictionary[tuple[int, int], AsyncSharer] = WeakValueDictionary()

    def __reduce__(self) -> tuple[object, ...]:
        return type(self), (self._network,)  # A copy opens its own connections.

    async def run(
        self,
        steps: Steps[T],
        wait: Callable[[Wait], Awaitable[None]] = _sleep_async,
        exchange: Callable[[httpx2.Request], Awaitable[httpx2.Response]] | None = None,
    ) -> T:
        exchange = exchange or self._exchange
        try:
            step = next(steps)
            while True:
                try:
                    if isinstance(step, Share):
                        result = await self._sharer().attempt(step)
                    else:
                        result = await (wait(step) if isinstance(step, Wait) else exchange(step))
                except httpx2.RequestError as error:
                    step = steps.throw(error)
                else:
                    step = steps.send(result)
        except StopIteration as end:
            return cast(T, end.value)
        finally:
            steps.close()

    @asynccontextmanager
    async def stream(self, steps: Steps[httpx2.Response]) -> AsyncIterator[httpx2.Response]:
        """Perform steps on a connection of their own, and leave the successful response unread."""

        async def exchange(request: httpx2.Request) -> httpx2.Response:
            response = await pool.handle_async_request(request)
            if not response.is_success:
                await response.aread()
            return response

        async with httpx2.AsyncHTTPTransport(**self._network.pool_options()) as pool:
            yield await self.run(steps, exchange=exchange)

    async def close(self) -> None:
        """Close the connections of the running event loop."""
        if pool := self._pools.pop(current_loop(), None):
            await pool.close()

    def _sharer(self) -> AsyncSharer:
        loop = current_loop()
        return self._sharers.get(loop) or self._sharers.setdefault(loop, AsyncSharer(self.run))

    async def _exchange(self, request: httpx2.Request) -> httpx2.Response:
        loop = current_loop()
        pool = self._pools.get(loop)
        if pool is None or pool.is_closed:
            pool = self._pools[loop] = AsyncPool(self._network)
            await pool.open()
        return await pool.exchange(request)


def current_loop() -> tuple[int, int]:
    """Identify the process and the running event loop, without keeping that loop alive."""
    try:
        return os.getpid(), id(asyncio.get_running_loop())
    except RuntimeError:
        raise RuntimeError(
            "AsyncGopush needs asyncio; under Trio, call the blocking client Gopush with "
            "anyio.to_thread.run_sync"
        ) from None
