"""The choice of a node, the repetition of requests, and the errors of responses."""

import json
import logging
import random
import time
from collections.abc import Callable, Mapping
from dataclasses import dataclass, field
from typing import Any
from urllib.parse import quote, urlencode

import httpx2

from . import _check as check
from ._errors import GopushError, combine, is_temporary
from ._json import Encoder
from ._network import MAX_CONNECTIONS, UNTRUSTED, Network
from ._steps import Steps, Wait

JSON_HEADERS: Mapping[str, str] = {"Content-Type": "application/json"}
WRONG_URL = "url must name an admin listener, or end in /backend"

_NOT_SENT = (httpx2.ConnectError, httpx2.ConnectTimeout, httpx2.ProxyError)


@dataclass
class Request:
    """A request to any node. Its path is encoded, and includes the query."""

    method: str
    path: str
    headers: Mapping[str, str] = field(default_factory=dict)
    body: bytes | None = None
    timeout: float | None = None  # This replaces the client's timeout.


class Backoff:
    """Spaces the attempts of one request."""

    def __init__(self, seconds: float) -> None:
        self._deadline = time.monotonic() + seconds
        self._longest = 0.1

    def wait(self, retry_after: float | None) -> Steps[bool]:
        """Wait for the next attempt, or return False at once if that would be too late."""
        # The random part keeps many backends from returning at the same moment.
        delay = (retry_after or 0) + self._longest * random.uniform(0.5, 1)
        if time.monotonic() + delay > self._deadline:
            return False
        self._longest = min(2 * self._longest, 2)
        yield Wait(delay)
        return True


class Session:
    """Holds what the calls of one client share."""

    def __init__(
        self,
        network: Network,
        api_key: str,
        *,
        timeout: float,
        retry_for: float,
        may_share: bool,
        encoder: Encoder,
    ) -> None:
        self.retry_for = retry_for
        self.may_share = may_share
        self.encode = encoder.encode
        self.node = 0  # This is the index of the URL that gets the next request.
        self.busy_writers: set[object] = set()
        self.has_warned_of_position = False
        self._network = network
        self._has_warned = False
        self._headers = {"User-Agent": "gopush-python"}
        if api_key:
            self._headers["Authorization"] = f"Bearer {api_key}"
        self._timeout = timeout

    def __getstate__(self) -> dict[str, object]:
        return {**vars(self), "busy_writers": set()}  # A copy of a client has no writers.

    def call(
        self,
        method: str,
        path: str,
        body: Mapping[str, object] | None = None,
        may_repeat: Callable[[GopushError], bool] = is_temporary,
    ) -> Steps[Any]:
        """Send JSON as send does, without the members that are None, and return the response."""
        request = Request(method, path)
        if body is not None:
            request = Request(method, path, JSON_HEADERS, self.encode(without_none(body)))
        response = yield from self.send(request, may_repeat)
        return parse_json(response, dict)

    def send(
        self, request: Request, may_repeat: Callable[[GopushError], bool] = is_temporary
    ) -> Steps[httpx2.Response]:
        """Repeat a request until it succeeds, may_repeat rejects its error, or the time is over."""
        backoff = Backoff(self.retry_for)
        failure = None
        while True:
            try:
                return (yield from self.attempt(request))
            except GopushError as error:
                latest = error
            failure = combine(failure, latest)
            if not may_repeat(latest) or not (yield from backoff.wait(latest.retry_after)):
                raise failure

    def attempt(self, request: Request) -> Steps[httpx2.Response]:
        """Send a request once. After a temporary failure, requests go to the next node."""
        node = self.node
        url = self._network.urls[node]
        try:
            response: httpx2.Response = yield httpx2.Request(
                request.method,
                url + request.path,
                headers={**self._headers, **request.headers},
                content=request.body,
                extensions={"timeout": httpx2.Timeout(request.timeout or self._timeout).as_dict()},
            )
        except httpx2.RequestError as cause:
            self.avoid_node(node)
            error = _network_error(self._network, url, cause)
            if UNTRUSTED in error.message and not self._has_warned:
                # A server may kill its worker before the retries end and raise this error.
                self._has_warned = True
                logging.getLogger("gopush").warning("%s", error.message)
            raise error from cause
        if response.is_success:
            return response
        error = _refusal(url, response)
        if is_temporary(error):
            self.avoid_node(node)
        raise error

    def avoid_node(self, node: int) -> None:
        """Move on from a node that has failed, unless a concurrent request has already done so."""
        if self.node == node:
            self.node = (node + 1) % len(self._network.urls)


def key_path(key: str, suffix: str = "", /, **query: object) -> str:
    return f"/v1/keys/{_segment(check.name('key', key))}{suffix}{_query(query)}"


def user_path(user: check.Name, suffix: str = "", /, **query: object) -> str:
    return f"/v1/users/{_segment(check.user(user))}{suffix}{_query(query)}"


def stream_path(key: str, /, **query: object) -> str:
    return f"/v1/stream/{_segment(check.name('key', key))}{_query(query)}"


def without_none(values: Mapping[str, object]) -> dict[str, object]:
    return {name: value for name, value in values.items() if value is not None}


def parse_json(response: httpx2.Response, expected: type) -> Any:
    try:
        value = json.loads(response.content)
    except ValueError:
        value = None
    if not isinstance(value, expected):
        message = f"the response is not the JSON of a node; {WRONG_URL}"
        raise GopushError("bad_response", message, response.status_code)
    return value


def _segment(name: str) -> str:
    # Libraries and proxies resolve these segments, and would request another route.
    if name in (".", ".."):
        raise ValueError(f"the name {name!r} cannot be part of a URL")
    return quote(name, safe="")


def _query(parameters: Mapping[str, object]) -> str:
    text = urlencode(without_none(parameters), doseq=True)
    return f"?{text}" if text else ""


def _refusal(url: str, response: httpx2.Response) -> GopushError:
    status = response.status_code
    seconds = response.headers.get("Retry-After", "")
    retry_after = float(seconds) if seconds.isdecimal() else None
    try:
        details = json.loads(response.content)["error"]
        if isinstance(details["code"], str):
            return GopushError(details["code"], details["message"], status, retry_after)
    except (ValueError, LookupError, TypeError):
        pass  # The response comes from a proxy, or answers a HEAD request.
    message = f"{url} has answered with the status {status}"
    if status >= 500:  # A proxy may send any of these after it has forwarded the request.
        return GopushError("unknown", message, status, retry_after)
    if status == 429:
        return GopushError("busy", message, status, retry_after)
    if status == 400 and url.startswith("http:") and b"https" in response.content.lower():
        return GopushError("bad_response", f"{message}; url must begin with https://", status)
    return GopushError("bad_response", f"{message}; {WRONG_URL}", status)


def _network_error(network: Network, url: str, cause: httpx2.RequestError) -> GopushError:
    why = str(cause) or type(cause).__name__
    if isinstance(cause, httpx2.PoolTimeout):
        return GopushError(
            "unreachable",
            f"not sent to {url}, because all {MAX_CONNECTIONS} connections of this client stayed "
            "busy; send many messages with push_batch, or make fewer calls at once",
        )
    if isinstance(cause, _NOT_SENT):
        return GopushError(
            "unreachable", f"cannot connect to {url}: {why}{network.advise(url, why)}"
        )
    message = f"{url} has not answered ({why}); the request may or may not have been applied"
    return GopushError("unknown", message)
