"""Makes the same random calls with and without sharing. RAPID_SEED selects other calls."""

import asyncio
import json
import os
import random
import re
import uuid
from collections import Counter
from concurrent.futures import ThreadPoolExecutor
from dataclasses import dataclass

import pytest
from support import PATIENCE, PUSH_KEY, Proxy, stored, until

from gopush import AsyncGopush, Gopush, GopushError, _share
from gopush.testing import Node

SEED = int(os.environ.get("RAPID_SEED") or 1) or random.randrange(1 << 32)
CALLS = 40

SETTINGS = f"""
auth = "token"
api_keys_push = ["push:{PUSH_KEY}"]
personal_key_prefix = "inbox:#"
max_message_bytes = 1000
namespace = [{{prefix = "live:", expire = "0s"}}]
"""

# The characters @@ stand for a name that only one run uses.
KEYS = ["a@@", "b@@", "c@@"] * 4 + [
    "live:@@",
    "stream@@",
    "\ufeff@@",
    "$gopush:@@",
    "inbox:@@#None",
]
OPTIONS = [{}] * 6 + [
    {"expire": 0},
    {"expire": 0},
    {"idempotency_key": "order"},
    {"idempotency_key": '"order"'},
    {"priority": "high"},
    {"tags": {"a": "b"}},
    {"phone": {"nonsense": 1}},
    {"wake_after": 1},
    {"edit": "1-0"},
]


@dataclass
class Call:
    key: str
    data: dict
    options: dict
    cancel_after: int | None  # This is a number of rounds of the event loop.


def draw_call(rng, number):
    size = rng.choice([0] * 6 + [2000, 20_000])
    data = {"number": number, "is_marked": rng.random() < 0.1, "text": "x" * size}
    cancel_after = rng.randrange(20) if rng.random() < 0.1 else None
    options = rng.choice(OPTIONS)
    if "idempotency_key" in options:  # Otherwise, the outcome would depend on which call wins.
        data["text"], cancel_after = "", None
    return Call(rng.choice(KEYS), data, options, cancel_after)


class FaultyProxy(Proxy):
    """Disturbs requests by their messages, so that both runs meet the same faults."""

    def __init__(self, node, fault, calls):
        super().__init__(node)
        self.fault = fault
        self.awaited = {call.data["number"] for call in calls if call.cancel_after is None}
        self.seen = set()
        self.largest = 0

    def answer(self, request):
        messages = json.loads(request.body)["messages"]
        numbers = {message["payload"]["number"] for message in messages}
        marked = [message for message in messages if message["payload"]["is_marked"]]
        is_first = not numbers & self.seen
        self.seen |= numbers
        self.largest = max(self.largest, len(messages))

        if self.fault == "stall" and marked:
            until(lambda: self.awaited <= self.seen)
        if self.fault == "refuse groups" and len(messages) > 1:
            return 413, {}, b"<h1>Too large</h1>"
        response = self.forward(request)
        loses_stored = self.fault == "lose stored" and any("expire" not in m for m in marked)
        return None if is_first and (loses_stored or self.fault == "lose all") else response


def push_in_threads(options, calls, name):
    with Gopush(**options) as gopush, ThreadPoolExecutor(len(calls)) as threads:
        return [
            threads.submit(gopush.push, call.key.replace("@@", name), call.data, **call.options)
            for call in calls
        ]


def push_in_tasks(options, calls, name):
    async def cancel(task, rounds):
        for _ in range(rounds):
            await asyncio.sleep(0)
        task.cancel()

    async def push_all():
        async with AsyncGopush(**options) as gopush:
            pushes = [gopush.push(c.key.replace("@@", name), c.data, **c.options) for c in calls]
            tasks = [asyncio.create_task(push) for push in pushes]
            pairs = zip(tasks, calls, strict=True)
            await asyncio.gather(
                *(cancel(t, c.cancel_after) for t, c in pairs if c.cancel_after is not None)
            )
            await asyncio.gather(*tasks, return_exceptions=True)
            return tasks

    return asyncio.run(push_all())


def describe(future, name):
    """Return an outcome without the parts that differ between any two runs."""
    if isinstance(error := future.exception(), GopushError):
        message = re.sub(r"\d+ bytes free|:\d+ has not answered \(.*\)", "", error.message)
        return error.code, error.status, error.retry_after, message.replace(name, "@@")
    result = future.result()
    return result["key"].replace(name, "@@"), result["stored"], result.get("warning")


def run(node, push_all, options, fault, calls):
    """Make the calls, check the store, and return the outcomes and the number of duplicates."""
    name = uuid.uuid4().hex
    if fault != "full store":
        node.backend.create_stream(f"stream{name}")
    with FaultyProxy(node, fault, calls) as proxy:
        futures = push_all({**options, "url": proxy.url}, calls, name)
    assert (proxy.largest > 1) == options["share"]

    kept = [(c, f) for c, f in zip(calls, futures, strict=True) if c.cancel_after is None]
    results = [future.result() for _, future in kept if not future.exception()]
    keys = [key + name for key in "abc"]
    messages = [message for key in keys for message in node.backend.iter_messages(key)]
    copies = Counter(message["data"]["number"] for message in messages)
    assert set(copies.values()) <= {1}
    for call, future in kept:
        if future.exception() or not future.result()["stored"]:
            assert copies[call.data["number"]] == 0
        elif "idempotency_key" not in call.options:
            assert call.data in stored(node, future.result()["key"])
    duplicates = sum("duplicate" in result for result in results)
    return [describe(f, name) for _, f in kept], None if "lose" in fault else duplicates


@pytest.fixture(scope="module")
def nodes(pytestconfig):
    binary = pytestconfig.getoption("gopush_binary")
    full_settings = f'min_free_bytes = "1PiB"\n{SETTINGS}'
    with Node(SETTINGS, binary=binary) as usual, Node(full_settings, binary=binary) as full:
        yield usual, full


@pytest.mark.parametrize("push_all", [push_in_threads, push_in_tasks])
@pytest.mark.parametrize(
    "fault", ["none", "lose stored", "lose all", "stall", "refuse groups", "full store"]
)
def test_sharing_changes_no_outcome(nodes, push_all, fault, monkeypatch):
    # Pushes must also share on a busy machine.
    monkeypatch.setattr(_share, "_GATHER_SECONDS", 0.1)
    monkeypatch.setattr(_share, "_STUCK_SECONDS", PATIENCE)
    print("RAPID_SEED is", SEED)
    rng = random.Random(f"{SEED} {push_all.__name__} {fault}")
    calls = [draw_call(rng, number) for number in range(CALLS)]
    is_full = fault == "full store"
    node = nodes[is_full]
    options = {
        "api_key": rng.choice([node.api_key, PUSH_KEY]),
        "timeout": PATIENCE,
        "retry_for": PATIENCE if "lose" in fault else 0,
    }

    alone = run(node, push_all, {**options, "share": False}, fault, calls)
    shared = run(node, push_all, {**options, "share": True}, fault, calls)
    assert shared == alone
    assert any(outcome[0] == "unavailable" for outcome in shared[0]) == is_full
