import asyncio
import socket
import threading
import uuid
from contextlib import ExitStack

import pytest
from support import PATIENCE, PUSH_KEY, Blocking, Proxy

from gopush import AsyncGopush, Gopush
from gopush.testing import Node

SETTINGS = f"""
auth = "token"
api_keys_on_loopback = true
api_keys_push = ["push:{PUSH_KEY}"]
public_api = true
personal_key_prefix = "inbox:#"

[[namespace]]
prefix = "test:"
subscribe = "users"
stream_stop = true
max_stored = 10000
"""


@pytest.fixture(scope="session")
def node(pytestconfig):
    with Node(SETTINGS, binary=pytestconfig.getoption("gopush_binary")) as node:
        yield node


@pytest.fixture
def options(node):
    """The options of a client for the node."""
    return {
        "url": node.admin_url,
        "api_key": node.api_key,
        "jwt_secret": node.jwt_secret,
        "timeout": PATIENCE,
        "retry_for": PATIENCE,
    }


@pytest.fixture(scope="session")
def loop():
    loop = asyncio.new_event_loop()
    threading.Thread(target=loop.run_forever, daemon=True).start()
    yield loop
    loop.call_soon_threadsafe(loop.stop)


@pytest.fixture(params=["blocking", "async"])
def connect(request, options, loop):
    """A function that creates a client. A test that uses it runs once with each kind of client."""

    def connect(**changes):
        if request.param == "blocking":
            return clients.enter_context(Gopush(**options | changes))
        client = Blocking(AsyncGopush(**options | changes), loop)
        clients.callback(client.aclose)
        return client

    with ExitStack() as clients:
        yield connect


@pytest.fixture
def gopush(connect):
    return connect()


@pytest.fixture
def proxy(node):
    with Proxy(node) as proxy:
        yield proxy


@pytest.fixture
def key():
    """A new key of the user 42, with the characters that a URL must escape."""
    return f"test:{uuid.uuid4()}/ü?a=%41+#42"


@pytest.fixture
def closed_url():
    """The URL of a port that this test has reserved, and on which nothing listens."""
    with socket.socket() as reserved:
        reserved.bind(("127.0.0.1", 0))
        yield f"http://127.0.0.1:{reserved.getsockname()[1]}"
