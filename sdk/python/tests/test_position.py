import threading
import time

import pytest
from support import LOSE, PATIENCE, refusal

from gopush._calls import keys


def test_position_is_that_of_the_key(gopush, key, monkeypatch):
    monkeypatch.setattr(keys, "_POSITION_TIMEOUT", PATIENCE)  # A busy machine may need longer.
    pushed = gopush.push(key, 1)
    assert gopush.position(key) == gopush.key_info(key)["position"] == pushed["id"]


@pytest.mark.parametrize(
    "failure",
    [
        "hang",
        LOSE,
        refusal(503, "unavailable"),
        refusal(403, "api_key_rights"),
        (200, {}, b"<html>"),
        (200, {}, b'{"key": "k", "last": "5-0"}'),  # This response lacks the position.
    ],
)
def test_position_is_a_minute_ago_after_a_failure(connect, proxy, failure):
    has_returned = threading.Event()

    def hang(_):
        has_returned.wait()

    proxy.script = [hang if failure == "hang" else failure]
    start = time.time()
    position = connect(url=proxy.url, timeout=10 * PATIENCE).position("k")
    has_returned.set()
    milliseconds, counter = map(int, position.split("-"))
    assert start - 60.001 <= milliseconds / 1000 <= time.time() - 60
    assert counter == 0
    assert len(proxy.requests) <= 1
