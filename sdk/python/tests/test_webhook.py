import base64
import random
import time

import pytest
from support import Proxy, until

from gopush import WebhookError, verify_webhook
from gopush.testing import Node

SECRET = "whsec_" + base64.b64encode(b"the secret of these tests' webhooks").decode()
OTHER_SECRET = "whsec_" + "A" * 32


@pytest.fixture(scope="module")
def webhook(pytestconfig):
    """A request that a node has sent."""
    with Proxy(None) as backend:
        backend.script = [(204, {}, b"")] * 10
        settings = f'[webhook]\nurl = "{backend.url}"\nsecret = "{SECRET}"'
        with Node(settings, binary=pytestconfig.getoption("gopush_binary")) as node:
            node.backend.create_stream("ü", writer_timeout=1)
            until(lambda: backend.requests)
    return backend.requests[0]


def error_code(*args):
    with pytest.raises(WebhookError) as raised:
        verify_webhook(*args)
    return raised.value.code


def test_webhook_of_a_node_is_accepted(webhook):
    [event] = verify_webhook(webhook.body, webhook.headers, SECRET + "\n")
    assert (event["type"], event["key"]) == ("stream.abandoned", "ü")
    headers = {name.upper(): value for name, value in webhook.headers.items()}
    assert verify_webhook(webhook.body, headers, [OTHER_SECRET, SECRET]) == [event]


def test_each_cause_has_its_code(webhook, monkeypatch):
    assert error_code(webhook.body, {}, SECRET) == "bad_headers"
    assert error_code(webhook.body + b" ", webhook.headers, SECRET) == "bad_signature"
    assert error_code(webhook.body, webhook.headers, OTHER_SECRET) == "bad_signature"
    sent = int(webhook.headers["webhook-timestamp"])
    for now in (sent - 301, sent + 301):
        monkeypatch.setattr(time, "time", lambda now=now: now)
        assert error_code(webhook.body, webhook.headers, SECRET) == "bad_timestamp"


def test_mistakes_of_the_app_are_no_webhook_errors(webhook):
    with pytest.raises(TypeError, match="raw bytes"):
        verify_webhook({"events": []}, webhook.headers, SECRET)
    for secret in (None, "", [], "secret"):
        with pytest.raises((TypeError, ValueError), match="webhook secret"):
            verify_webhook(webhook.body, webhook.headers, secret)


def test_any_damaged_header_is_refused(webhook):
    rng = random.Random(1)
    names = ["webhook-id", "webhook-timestamp", "webhook-signature"]
    for _ in range(500):
        headers = {name: webhook.headers[name] for name in names}
        name = rng.choice(names)
        position = rng.randrange(len(headers[name]))
        damage = rng.choice(["", " ", "\0", "²", "\udcff", "1e999", "9" * 5000])
        headers[name] = headers[name][:position] + damage + headers[name][position + 1 :]
        assert error_code(webhook.body, headers, SECRET).startswith("bad_")
