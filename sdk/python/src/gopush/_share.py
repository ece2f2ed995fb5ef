"""Lets concurrent pushes share requests, by the same rules as in the other SDKs.

1. A lone call leaves at once. Behind two requests, calls gather in a group, which leaves when all
   requests have ended, when it is full, or after 2 ms. While a request is stuck, calls go alone.
2. Only the first attempt shares. Each caller keeps its own result, retries, deadline, cancellation
   and idempotency key.
3. A refused or skipped message is sent again alone. Large messages, edits and scheduled pushes go
   alone. Unstored pushes cannot be retried, and share only with each other.
4. A group has a thread or a task of its own, so its request carries no caller's context, and no
   caller's timeout or cancellation ends it.
5. A batch, or a push that goes alone, first lets the gathered groups leave.
"""

import asyncio
import copy
import threading
import time
from collections.abc import Awaitable, Callable, Mapping
from contextvars import Context
from typing import Any, Generic, TypeVar

from ._errors import GopushError, is_temporary
from ._network import MAX_CONNECTIONS
from ._steps import Kind, Share, Steps

# A node answers a group when its last push has ended, which takes seconds if another node has
# failed. With a shorter timeout than this, such a push could make its neighbors fail.
MIN_TIMEOUT = 10

_BUSY_REQUESTS = 2  # With fewer requests in progress, waiting costs more than it saves.
_MAX_CALLS = 63  # A node would treat a larger group as bulk work, whose notifications wait.
_MAX_MESSAGE_BYTES = 15 << 10  # A full group stays below the 1 MiB that nginx accepts.
_GATHER_SECONDS = 0.002
_STUCK_SECONDS = 0.25

Event = TypeVar("Event", threading.Event, asyncio.Event)


def kind_of(fields: Mapping[str, object], size: int) -> Kind:
    """Return the kind of a message with these fields of the HTTP API, and this size in bytes."""
    # An edit needs another permission, and a node counts the pushes that are scheduled together.
    if size > _MAX_MESSAGE_BYTES or "edit" in fields or "at" in fields or "delay" in fields:
        return "alone"
    return "unstored" if fields.get("expire") == 0 else "stored"


def _is_refusal(error: GopushError) -> bool:
    """Report whether a message was certainly not applied, for which a neighbor may be the cause."""
    if error.code == "bad_response":
        return (error.status or 0) >= 300
    return not is_temporary(error) and error.code != "internal"


class _Group(Generic[Event]):
    def __init__(self, kind: Kind, is_due: Event, is_done: Event) -> None:
        self.kind = kind
        self.is_due: Event = is_due
        self.is_done: Event = is_done
        self.calls: list[Share] = []  # A call removes itself if it is cancelled.
        self.thread: threading.Thread | None = None
        self.outcomes: dict[Share, Any] = {}
        self.exception: BaseException | None = None

    def attempt(self) -> Steps[None]:
        """Send the messages, unless there is only one, which its own caller can send."""
        if len(calls := self.calls.copy()) > 1:
            outcomes = yield from calls[0].attempt([call.items[0] for call in calls])
            self.outcomes = dict(zip(calls, outcomes, strict=True))

    def outcome(self, call: Share) -> Any:
        """Return the result or the error of a call, or None if the call must go alone."""
        if self.exception:
            raise self.exception
        outcome = self.outcomes.get(call)
        if not isinstance(outcome, GopushError):
            return outcome
        if _is_refusal(outcome):
            return None
        error = copy.copy(outcome)  # Each caller raises its error with its own traceback.
        error.__cause__ = outcome.__cause__
        return error


class _Traffic(Generic[Event]):
    """The gathering groups and the requests in progress. Its methods never block."""

    def __init__(self) -> None:
        self.gathering: dict[Kind, _Group[Event]] = {}
        self._started_at: dict[object, float] = {}  # The oldest request comes first.
        self._last_seconds = 0.0  # the duration of the request that has ended last

    def should_gather(self, call: Share) -> bool:
        is_busy = len(self._started_at) >= (1 if self.gathering else _BUSY_REQUESTS)
        if call.kind == "alone" or not is_busy:
            return False
        if len(self._started_at) >= MAX_CONNECTIONS:  # A call would gain nothing by going alone.
            return True
        # A request that takes much longer than others probably waits for a failed node, whose keys
        # would hold up each group. Under mere overload, all requests are slow, and sharing goes on.
        oldest_seconds = time.monotonic() - next(iter(self._started_at.values()))
        return oldest_seconds < _STUCK_SECONDS + 2 * self._last_seconds

    def join(self, group: _Group[Event], call: Share) -> None:
        self.gathering[group.kind] = group
        group.calls.append(call)
        if len(group.calls) == _MAX_CALLS:
            self.release(group)

    def release(self, group: _Group[Event]) -> None:
        """Let a group leave, unless it has already left."""
        if self.gathering.get(group.kind) is group:
            del self.gathering[group.kind]
            if len(group.calls) > 1:
                self.start(group)
            group.is_due.set()

    def release_all(self) -> None:
        for group in list(self.gathering.values()):
            self.release(group)

    def start(self, request: object) -> None:
        self._started_at[request] = time.monotonic()

    def finish(self, request: object) -> None:
        if started_at := self._started_at.pop(request, None):
            self._last_seconds = time.monotonic() - started_at
        if not self._started_at:
            self.release_all()


class Sharer:
    """Serves the threads or the greenlets of one process."""

    def __init__(self, run: Callable[[Steps[Any]], Any]) -> None:
        self._run = run
        self._callers: set[int] = set()
        self._lock = threading.Lock()
        self._traffic = _Traffic[threading.Event]()  # guarded by the lock

    def attempt(self, call: Share) -> Any:
        # A signal handler, or a greenlet while threading is not patched, must not wait for another
        # call of its own thread.
        if (caller := threading.get_ident()) in self._callers:
            return self._run(call.attempt(call.items))
        try:
            self._callers.add(caller)
            if (group := self._join(call)) and (outcome := self._await_outcome(group, call)):
                return [outcome]
            return self._attempt_alone(call)
        finally:
            self._callers.discard(caller)

    def _join(self, call: Share) -> _Group[threading.Event] | None:
        with self._lock:
            if not self._traffic.should_gather(call):
                self._traffic.release_all()
                return None
            group = self._traffic.gathering.get(call.kind)
            group = group or _Group(call.kind, threading.Event(), threading.Event())
            if group.calls and not group.thread:  # A single call needs no further thread.
                try:
                    self._start_thread(group)
                except RuntimeError:  # The process has too many threads, or is exiting.
                    return None
            self._traffic.join(group, call)
            return group

    def _start_thread(self, group: _Group[threading.Event]) -> None:
        arguments = self._send, group
        thread = threading.Thread(None, Context().run, "gopush-shared", arguments, daemon=True)
        thread.start()
        group.thread = thread

    def _await_departure(self, group: _Group[threading.Event]) -> None:
        group.is_due.wait(_GATHER_SECONDS)
        with self._lock:
            self._traffic.release(group)

    def _await_outcome(self, group: _Group[threading.Event], call: Share) -> Any:
        try:
            if not group.thread:
                self._await_departure(group)
            if group.thread:
                group.is_done.wait()
        except BaseException:  # This is a signal, or a timeout of gevent.
            group.calls.remove(call)
            raise
        return group.outcome(call)

    def _attempt_alone(self, call: Share) -> Any:
        try:
            with self._lock:
                self._traffic.start(call)
            return self._run(call.attempt(call.items))
        finally:
            with self._lock:
                self._traffic.finish(call)

    def _send(self, group: _Group[threading.Event]) -> None:
        self._await_departure(group)
        if group.thread is not threading.current_thread():
            return  # The call that has started this thread was interrupted meanwhile.
        try:
            self._run(group.attempt())
        except BaseException as exception:
            group.exception = exception
        with self._lock:
            self._traffic.finish(group)
        group.is_done.set()


class AsyncSharer:
    """Serves the tasks of one event loop."""

    def __init__(self, run: Callable[[Steps[Any]], Awaitable[Any]]) -> None:
        self._run = run
        self._traffic = _Traffic[asyncio.Event]()
        self._senders: dict[_Group[asyncio.Event], asyncio.Task[None]] = {}

    async def attempt(self, call: Share) -> Any:
        if not self._traffic.should_gather(call):
            self._traffic.release_all()
        elif outcome := await self._share(call):
            return [outcome]
        try:
            self._traffic.start(call)
            if self._senders:
                await asyncio.sleep(0)  # The groups that have left start their requests first.
            return await self._run(call.attempt(call.items))
        finally:
            self._traffic.finish(call)

    async def _share(self, call: Share) -> Any:
        group = self._traffic.gathering.get(call.kind) or Context().run(self._open, call.kind)
        self._traffic.join(group, call)
        try:
            await group.is_done.wait()
        except asyncio.CancelledError:
            group.calls.remove(call)
            if not group.calls and (sender := self._senders.get(group)):
                self._traffic.release(group)  # No further call may join it.
                sender.cancel()
                await asyncio.wait([sender])
            raise
        return group.outcome(call)

    def _open(self, kind: Kind) -> _Group[asyncio.Event]:
        async def send() -> None:
            await group.is_due.wait()
            await self._run(group.attempt())

        def end(sender: asyncio.Task[None]) -> None:
            timer.cancel()
            del self._senders[group]
            self._traffic.release(group)
            group.exception = asyncio.CancelledError() if sender.cancelled() else sender.exception()
            group.is_done.set()
            # The callers run first, so that their next pushes leave together.
            loop.call_soon(self._traffic.finish, group)

        loop = asyncio.get_running_loop()
        group = _Group(kind, asyncio.Event(), asyncio.Event())
        timer = loop.call_later(_GATHER_SECONDS, self._traffic.release, group)
        self._senders[group] = loop.create_task(send(), name="gopush-shared")
        self._senders[group].add_done_callback(end)
        return group
