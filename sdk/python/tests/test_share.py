"""The rules by which concurrent pushes share requests."""

import asyncio
import json
import multiprocessing
import signal
import threading
from concurrent.futures import ThreadPoolExecutor
from contextlib import contextmanager
from contextvars import ContextVar

import pytest
from support import LOSE, PATIENCE, fails_with, refusal, stored, until

from gopush import AsyncGopush, Gopush, _share, _transport


@pytest.fixture(autouse=True)
def no_timers(monkeypatch):
    """Keep the speed of the machine from deciding which pushes share."""
    monkeypatch.setattr(_share, "_GATHER_SECONDS", 10 * PATIENCE)
    monkeypatch.setattr(_share, "_STUCK_SECONDS", 10 * PATIENCE)


@pytest.fixture(autouse=True)
def one_request_is_busy(monkeypatch):
    monkeypatch.setattr(_share, "_BUSY_REQUESTS", 1)


@pytest.fixture
def groups_of_three(monkeypatch):
    monkeypatch.setattr(_share, "_MAX_CALLS", 3)


@pytest.fixture
def gathered(monkeypatch):
    """The calls that have joined a group."""
    calls, join = [], _share._Traffic.join

    def record(traffic, group, call):
        join(traffic, group, call)
        calls.append(call)

    monkeypatch.setattr(_share._Traffic, "join", record)
    return calls


@contextmanager
def busy(gopush, proxy):
    """Keep a push in progress, and yield a function that starts a call in another thread."""
    may_respond = threading.Event()
    proxy.script = [lambda request: may_respond.wait() and proxy.forward(request)]
    with ThreadPoolExecutor(10) as threads:
        first = threads.submit(gopush.push, "test:first", 0)
        try:
            until(lambda: not proxy.script)
            proxy.requests.clear()
            yield threads.submit
        finally:
            may_respond.set()
        first.result()


def sent(proxy):
    """Return the sorted payloads of each request."""
    bodies = [json.loads(request.body)["messages"] for request in proxy.requests]
    return [sorted(message["payload"] for message in messages) for messages in bodies]


def results(calls):
    return [call.result(PATIENCE) for call in calls]


def test_group_leaves_when_the_requests_have_ended(connect, proxy, gathered, key):
    gopush = connect(url=proxy.url)
    with busy(gopush, proxy) as start:
        calls = [start(gopush.push, f"{key}{n}", n) for n in range(3)]
        until(lambda: len(gathered) == 3)
    assert [result["key"] for result in results(calls)] == [f"{key}{n}" for n in range(3)]
    assert sent(proxy) == [[0, 1, 2]]


def test_group_waits_only_briefly(connect, proxy, key, monkeypatch):
    monkeypatch.setattr(_share, "_GATHER_SECONDS", 0.002)
    gopush = connect(url=proxy.url)
    with busy(gopush, proxy) as start:
        assert start(gopush.push, key, 1).result(PATIENCE)["stored"]


def test_full_group_is_no_bulk_work(options, proxy, node, key, monkeypatch):
    monkeypatch.setattr(_share, "_BUSY_REQUESTS", 2)

    async def push_all():
        async with AsyncGopush(**options | {"url": proxy.url}) as gopush:
            await asyncio.gather(*(gopush.push(key, n) for n in range(130)))

    asyncio.run(push_all())
    assert sorted(map(len, sent(proxy))) == [1, 1, 2, 63, 63]
    assert sorted(stored(node, key)) == list(range(130))


def test_burst_shares_although_its_first_request_seems_stuck(options, proxy, key, monkeypatch):
    """Thousands of tasks keep the event loop from reading the first response."""

    async def push_all():
        async with AsyncGopush(**options | {"url": proxy.url}) as gopush:
            pushes = [gopush.push(key, n) for n in range(10)]
            await asyncio.gather(*pushes[:3], stall(), *pushes[3:])

    async def stall():
        monkeypatch.setattr(_share, "_STUCK_SECONDS", 0)

    monkeypatch.setattr(_share, "MAX_CONNECTIONS", 4)
    asyncio.run(push_all())
    assert sorted(sent(proxy)) == [[0], [1, 2], [3], [4], [5, 6, 7, 8, 9]]


def test_calls_go_alone_while_a_request_is_stuck(connect, proxy, gathered, key, monkeypatch):
    # With 0, a request would be stuck only after twice the time that the previous call took.
    monkeypatch.setattr(_share, "_STUCK_SECONDS", float("-inf"))
    gopush = connect(url=proxy.url)
    with busy(gopush, proxy) as start:
        results([start(gopush.push, key, n) for n in range(3)])
    assert gathered == []


@pytest.mark.usefixtures("groups_of_three")
def test_calls_share_if_all_connections_are_busy(connect, proxy, key, monkeypatch):
    monkeypatch.setattr(_share, "_STUCK_SECONDS", 0)
    monkeypatch.setattr(_share, "MAX_CONNECTIONS", 1)
    gopush = connect(url=proxy.url)
    with busy(gopush, proxy) as start:
        results([start(gopush.push, key, n) for n in range(3)])
    assert sent(proxy) == [[0, 1, 2]]


@pytest.mark.parametrize("change", [{"share": False}, {"timeout": PATIENCE - 1}])
def test_options_turn_sharing_off(connect, proxy, key, monkeypatch, change):
    # A busy machine might reach a timeout that is really short.
    monkeypatch.setattr("gopush._base_client.MIN_TIMEOUT", PATIENCE)
    gopush = connect(url=proxy.url, **change)
    with busy(gopush, proxy) as start:
        results([start(gopush.push, key, n) for n in range(3)])
    assert sorted(sent(proxy)) == [[0], [1], [2]]


@pytest.mark.usefixtures("groups_of_three")
@pytest.mark.parametrize("fault", [LOSE, refusal(503, "busy"), (413, {}, b"<h1>Too large</h1>")])
def test_only_the_first_attempt_shares(connect, proxy, node, key, fault):
    gopush = connect(url=proxy.url)
    with busy(gopush, proxy) as start:
        proxy.script = [fault]
        results([start(gopush.push, key, n) for n in range(3)])
    assert sorted(sent(proxy)) == [[0], [0, 1, 2], [1], [2]]
    assert sorted(stored(node, key)) == [0, 1, 2]


@pytest.mark.usefixtures("groups_of_three")
def test_each_caller_gets_its_own_error(connect, proxy, key):
    gopush = connect(url=proxy.url)
    with busy(gopush, proxy) as start:
        proxy.script = [refusal(503, "busy", {"Retry-After": "3600"})]
        calls = [start(gopush.push, key, n) for n in range(3)]
        errors = {call.exception(PATIENCE) for call in calls}
    assert [(e.code, e.status, e.retry_after) for e in errors] == [("busy", 503, 3600)] * 3


@pytest.mark.usefixtures("groups_of_three")
def test_refused_message_fails_no_neighbor(connect, proxy, gathered, node, key):
    gopush = connect(url=proxy.url, retry_for=0)
    with busy(gopush, proxy) as start:
        refused = start(gopush.push, key, 0, wake_after=1)  # The key's namespace wakes nobody.
        until(lambda: gathered)
        results([start(gopush.push, key, n) for n in (1, 2)])
    with fails_with("bad_wake_after") as alone:
        node.backend.push(key, 0, wake_after=1)
    assert vars(refused.exception()) == vars(alone.value)
    assert sorted(sent(proxy)) == [[0], [0, 1, 2], [1], [2]]
    assert sorted(stored(node, key)) == [1, 2]


@pytest.mark.usefixtures("groups_of_three")
@pytest.mark.parametrize(
    ("fault", "code"), [(LOSE, "unknown"), ((200, {}, b'{"resu'), "bad_response")]
)
def test_unstored_pushes_share_only_with_each_other(connect, proxy, gathered, key, fault, code):
    gopush = connect(url=proxy.url)
    with busy(gopush, proxy) as start:
        proxy.script = [fault]
        kept = start(gopush.push, key, 9)
        until(lambda: gathered)
        calls = [start(gopush.push, key, n, expire=0) for n in range(3)]
        assert [call.exception(PATIENCE).code for call in calls] == [code] * 3
    assert "duplicate" not in kept.result()
    assert sent(proxy) == [[0, 1, 2], [9]]


ALONE = {
    "batch": lambda gopush, key, _: gopush.push_batch([{"key": key, "data": 9}]),
    "large": lambda gopush, key, _: gopush.push(key, "x" * (16 << 10)),
    "edit": lambda gopush, key, id: gopush.push(key, 9, edit=id),
    "schedule": lambda gopush, key, _: gopush.schedule(key, 9, delay=3600),
}


@pytest.mark.parametrize("name", ALONE)
def test_call_that_goes_alone_first_sends_the_group(connect, proxy, gathered, node, key, name):
    gopush, first = connect(url=proxy.url), node.backend.push(key, 0)
    with busy(gopush, proxy) as start:
        calls = [start(gopush.push, key, n) for n in (1, 2)]
        until(lambda: len(gathered) == 2)

        def answer_the_group_first(request):
            if len(json.loads(request.body)["messages"]) == 1:
                results(calls)
            return proxy.forward(request)

        proxy.script = [answer_the_group_first] * 2
        assert start(ALONE[name], gopush, key, first["id"]).result(2 * PATIENCE)
    assert sorted(map(len, sent(proxy))) == [1, 2]


def test_batch_starts_after_the_pushes_of_earlier_tasks(options, key, monkeypatch):
    sizes, exchange = [], _transport.AsyncPool.exchange

    def record(pool, request):
        sizes.append(len(json.loads(request.content)["messages"]))
        return exchange(pool, request)

    async def push_all():
        async with AsyncGopush(**options) as gopush:
            pushes = [gopush.push(key, n) for n in range(3)]
            await asyncio.gather(*pushes, gopush.push_batch([{"key": key, "data": 0}] * 4))

    monkeypatch.setattr(_transport.AsyncPool, "exchange", record)
    asyncio.run(push_all())
    assert sizes == [1, 2, 4]


@pytest.mark.usefixtures("groups_of_three")
def test_shared_request_has_no_callers_context(connect, proxy, key, monkeypatch):
    trace, seen = ContextVar("trace", default=None), []
    for transport in _transport.Transport, _transport.AsyncTransport:

        def record(self, request, exchange=transport._exchange):
            seen.append(trace.get())
            return exchange(self, request)

        monkeypatch.setattr(transport, "_exchange", record)
    gopush = connect(url=proxy.url)

    def push(n):
        trace.set(n)
        gopush.push(key, n)

    with busy(gopush, proxy) as start:
        results([start(push, n) for n in range(3)])
        start(push, 3)
    assert seen == [None, None, 3]


@pytest.mark.usefixtures("groups_of_three")
def test_other_exceptions_reach_each_caller(connect, proxy, key):
    gopush = connect(url=proxy.url)
    with busy(gopush, proxy) as start:
        proxy.script = [(200, {}, b'{"results":[1,2,3]}')]
        calls = [start(gopush.push, key, n) for n in range(3)]
        assert all(isinstance(call.exception(PATIENCE), AttributeError) for call in calls)


def test_cancellation_ends_only_its_own_call(options, proxy, node, key):
    async def push_all():
        def cancel_a_sent_push(request):
            if b'"payload":2' in request.body:
                loop.call_soon_threadsafe(tasks[2].cancel)
            return proxy.forward(request)

        loop = asyncio.get_running_loop()
        proxy.script = [cancel_a_sent_push] * 2
        async with AsyncGopush(**options | {"url": proxy.url, "retry_for": 0}) as gopush:
            tasks = [asyncio.create_task(gopush.push(key, n)) for n in range(4)]
            await asyncio.sleep(0)
            tasks[1].cancel()  # This call has opened the group, which has not left.
            await asyncio.wait(tasks)
        return [task.cancelled() or task.result()["key"] for task in tasks]

    assert asyncio.run(push_all()) == [key, True, True, key]
    assert sorted(stored(node, key)) == [0, 2, 3]


@pytest.mark.parametrize("has_left", [False, True])
def test_group_ends_with_its_last_caller(options, proxy, key, has_left):
    ended = threading.Event()

    async def push_all():
        async with AsyncGopush(**options | {"url": proxy.url}) as gopush:
            tasks = [asyncio.create_task(gopush.push(key, n)) for n in range(3)]
            await asyncio.sleep(0)
            if has_left:
                await asyncio.to_thread(until, lambda: not proxy.script)
            for task in tasks[1:]:
                task.cancel()
            await asyncio.wait(tasks)
            assert [t for t in asyncio.all_tasks() if t.get_name() == "gopush-shared"] == []
            assert (await gopush.push(key, 3))["stored"]

    proxy.script = [None, lambda _: ended.wait(PATIENCE) and None] if has_left else []
    try:
        asyncio.run(push_all())
    finally:
        ended.set()
    assert sent(proxy) == ([[0], [1, 2], [3]] if has_left else [[0], [3]])


def test_pushes_go_alone_if_no_thread_can_start(options, proxy, gathered, key, monkeypatch):
    start_thread = threading.Thread.start

    def refuse(thread):
        if thread.name == "gopush-shared":
            raise RuntimeError("can't start new thread")
        start_thread(thread)

    monkeypatch.setattr(threading.Thread, "start", refuse)
    with Gopush(**options | {"url": proxy.url}) as gopush, busy(gopush, proxy) as start:
        waiting = start(gopush.push, key, 1)
        until(lambda: gathered)
        assert start(gopush.push, key, 2).result(PATIENCE)["stored"]
    assert waiting.result()["stored"]


@pytest.mark.usefixtures("groups_of_three")
def test_group_is_sent_once_if_its_starter_is_killed(options, proxy, gathered, key, monkeypatch):
    start_thread, senders = threading.Thread.start, []

    def start_and_die(thread):
        start_thread(thread)
        if thread.name == "gopush-shared":
            senders.append(thread)
            if len(senders) == 1:
                raise KeyboardInterrupt

    monkeypatch.setattr(threading.Thread, "start", start_and_die)
    with Gopush(**options | {"url": proxy.url}) as gopush, busy(gopush, proxy) as start:
        first = start(gopush.push, key, 0, expire=0)
        until(lambda: gathered)
        assert start(gopush.push, key, 9, expire=0).exception(PATIENCE)
        results([first, *(start(gopush.push, key, n, expire=0) for n in (1, 2))])
        until(lambda: not any(sender.is_alive() for sender in senders))
    assert sent(proxy) == [[0, 1, 2]]


def test_signal_handler_pushes_during_a_push(options, proxy, node, key):
    def interrupt(request):
        signal.pthread_kill(threading.main_thread().ident, signal.SIGUSR1)
        return proxy.forward(request)

    proxy.script = [interrupt]
    with Gopush(**options | {"url": proxy.url}) as gopush:
        previous = signal.signal(signal.SIGUSR1, lambda *_: gopush.push(key, 2))
        try:
            gopush.push(key, 1)
        finally:
            signal.signal(signal.SIGUSR1, previous)
    assert sorted(stored(node, key)) == [1, 2]


@pytest.mark.filterwarnings("ignore:.*fork:DeprecationWarning")
def test_forked_worker_leaves_the_groups_of_its_parent(options, proxy, gathered, node, key):
    with Gopush(**options | {"url": proxy.url}) as gopush, busy(gopush, proxy) as start:
        start(gopush.push, key, "parent")
        until(lambda: gathered)
        fork = multiprocessing.get_context("fork")
        worker = fork.Process(target=gopush.push, args=[key, "child"], daemon=True)
        worker.start()
        worker.join(PATIENCE)
    assert stored(node, key) == ["child", "parent"]
