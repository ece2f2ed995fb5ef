"""Makes every call of both clients.

TestPythonMatchesOpenAPI in test/backends runs this file. It provides a node with mocks of the push
services, behind a proxy that checks each request and response against the OpenAPI description.
"""

import json
import os
import uuid
from contextlib import contextmanager
from datetime import datetime, timedelta, timezone

import httpx2
import pytest
from support import PATIENCE, until

HOUR = timedelta(hours=1)
PUBLIC_URL = os.environ["TEST_PUBLIC_URL"]
SUBSCRIPTION = json.loads(os.environ["TEST_PUSH_SUBSCRIPTION"])


@pytest.fixture
def options():
    return {"timeout": PATIENCE}


@pytest.fixture
def user():
    return uuid.uuid4()


@contextmanager
def as_client(method, path, token, body=None):
    url = f"{PUBLIC_URL}{path}?token={token}"
    with httpx2.stream(method, url, json=body, trust_env=False, timeout=PATIENCE) as response:
        yield response.raise_for_status()


def test_messages(gopush, key):
    gopush.push(key, "old", replace="order")
    options = {"expire": 2 * HOUR, "wake_after": HOUR, "tags": {"a": "b"}, "phone": {"fcm": {}}}
    pushed = gopush.push(key, "new", replace="order", idempotency_key=7, **options)
    assert gopush.push(key, "again", idempotency_key=7)["id"] == pushed["id"]
    [message] = gopush.messages(key, reverse=True, limit=5)["messages"]
    assert (message["data"], message["tags"]) == ("new", {"a": "b"})
    edited = gopush.push(key, b"\xff", edit=pushed["id"])
    assert gopush.key_info(key)["last"] == edited["id"]
    assert gopush.delete_messages(key, [edited["id"]], reason="a & b") == {"deleted": 1}
    gopush.push(key, None)
    assert gopush.delete_all_messages(key) == {"deleted": 1}


def test_schedules(gopush, key):
    gopush.schedule(key, 1, at=datetime.now(timezone.utc) + HOUR, name="a")
    gopush.push_batch({"key": key, "data": n, "delay": HOUR, "name": n} for n in range(101))
    assert len({push["schedule"] for push in gopush.iter_scheduled(key)}) == 102
    assert gopush.cancel_schedule(key, "a") == {"cancelled": 1}
    assert gopush.cancel_all_schedules(key) == {"cancelled": 101}


def test_inboxes(gopush, key):
    ids = [gopush.push(key, n)["id"] for n in range(3)]
    assert gopush.mark_read(key, 42, ids[0])["unread"] == 2
    state = gopush.change_inbox(key, 42, mark="read", ids=ids[2:], seen=ids[2], mute=HOUR)
    assert (state["unread"], state["unseen"], "muted_until" in state) == (1, 0, True)
    assert "muted_until" not in gopush.change_inbox(key, 42, mute=False)
    assert [message["data"] for message in gopush.iter_inbox(key, 42, view="unread")] == [1]
    assert len(gopush.inbox(key, 42, ids=ids[:2])["messages"]) == 2
    assert gopush.inbox(key, 42, ids=[])["messages"] == []
    counts = gopush.unread(42, [*(f"empty:{n}" for n in range(100)), key])
    assert [count["unread"] for count in counts] == [0] * 100 + [1]
    assert gopush.mark_read(key, 42)["unread"] == 0
    assert [receipt["acknowledged"] for receipt in gopush.iter_receipts(key, user=42)] == ids[2:]
    assert gopush.remove_receipts(key, 42)["deleted"] == 1


def test_registered_tokens(gopush, user):
    key = f"secret:{user}"
    assert gopush.register_token(key, token="first")["token"] == "first"
    gopush.register_token(key, user=user, lifetime=HOUR)
    assert gopush.revoke_token(key, "first")["revoked"] == 1
    assert gopush.revoke_all_tokens(key)["revoked"] == 1


def test_user_data(gopush, user):
    keys = [f"own:{n:03}#{user}" for n in range(101)]
    gopush.push_batch({"key": key, "data": "private", "expire": HOUR} for key in keys)
    assert list(gopush.iter_user_keys(user)) == keys
    assert gopush.user_keys(user, prefix="own:1") == {"keys": keys[100:]}
    assert [line["key"] for line in gopush.export_user(user) if line["type"] == "message"] == keys


@pytest.mark.parametrize("end", ["disconnect_key", "disconnect_user", "revoke_user", "erase_user"])
def test_users(gopush, user, end):
    key = f"room:{user}"
    with as_client("GET", f"/v1/sub/{key}", gopush.sign_token(user)) as subscription:
        until(lambda: [member["user"] for member in gopush.iter_presence(key)] == [str(user)])
        assert gopush.user(user)["online"]
        statuses = gopush.users_online([user, "nobody"])["users"]
        assert [status["online"] for status in statuses] == [True, False]
        assert gopush.disconnect_user("nobody", client="a", code=4500, text="bye")["closed"] == 0
        assert (
            getattr(gopush, end)(key if end == "disconnect_key" else user, reason="test")["closed"]
            == 1
        )
        subscription.read()


def test_phones(gopush, user):
    a, b, c = ({"app": "expo", "token": f"ExponentPushToken[{uuid.uuid4()}]"} for _ in range(3))
    registered = gopush.register_phone(user, **a, signed_in=True)
    assert [result["outcome"] for result in gopush.test_phones(user)["results"]] == ["accepted"]
    phones = [a, b, *[{**a, "app": "unknown"}] * 999, c]
    total = gopush.import_phones({**phone, "user": user} for phone in phones)
    assert (total["imported"], total["skipped"], total["refused"][-1]["index"]) == (2, 1, 1000)
    assert gopush.remove_phone(user, id=registered["id"]) == {"removed": 1}
    assert gopush.remove_phone(user, **b) == {"removed": 1}
    gopush.register_phone(user, subscription=SUBSCRIPTION)
    assert len(gopush.phones(user)["phones"]) == 2
    assert gopush.remove_all_phones(user) == {"removed": 2}


@pytest.mark.parametrize("by", ["id", "user"])
def test_web_push(gopush, user, by):
    key = f"room:{user}"
    with as_client("POST", f"/v1/webpush/{key}", gopush.sign_token(user), SUBSCRIPTION):
        [subscription] = gopush.iter_web_push(key, user=user)
    assert gopush.remove_web_push(key, **{by: subscription[by]}) == {"removed": 1}


def test_streams(gopush, key):
    writer = gopush.create_stream(key, writer_timeout=HOUR, ttl=HOUR)
    gopush.append_to_stream(key, 1)
    offset = gopush.read_stream(key)["next"]
    writer.write(2)
    writer.flush()
    gopush.stop_stream(key)
    assert writer.wait_ended(PATIENCE)
    page = gopush.read_stream(key, offset=offset)
    assert (page["chunks"], page["is_up_to_date"], page["end"]) == ([2], True, "stopped")
    gopush.delete_stream(key)
    gopush.delete_stream(key)
    assert gopush.create_stream(key, type="text").write_all(["a"]) == "closed"
