import asyncio
import base64
import doctest
import inspect
import json
import multiprocessing
import pickle
import re
import ssl
import subprocess
import sys
from concurrent.futures import ThreadPoolExecutor
from datetime import date, datetime, timedelta, timezone
from pathlib import Path
from urllib.parse import quote

import httpx2
import pytest
from support import fails_with, need, stored

from gopush import AsyncGopush, Gopush, GopushError

BAD_CALLS = {
    "key must be a string, not None": lambda g: g.push(None, 1),
    "key must not be empty": lambda g: g.delete_all_messages(""),
    "key must not contain": lambda g: g.push("a\n", 1),
    "at most 255 bytes": lambda g: g.push("ü" * 128, 1),
    "cannot be part of a URL": lambda g: g.erase_user(".."),
    "NaN": lambda g: g.push("a", {"price": float("nan")}),
    "type set.*json_default": lambda g: g.push("a", {1}),
    "expire must be finite and not negative": lambda g: g.push("a", 1, expire=timedelta(-1)),
    "expire must be a timedelta": lambda g: g.push("a", 1, expire=True),
    "expire=0": lambda g: g.push("a", 1, expire=0, idempotency_key="x"),
    "tag 'n' must be a string": lambda g: g.push("a", 1, tags={"n": 1}),
    "edit must be a message ID": lambda g: g.push("a", 1, edit="None"),
    "at needs a time zone": lambda g: g.schedule("a", 1, at=datetime.now()),
    "with its time zone": lambda g: g.schedule("a", 1, at="2030-01-31T12:00:00"),
    "at must be a datetime": lambda g: g.schedule("a", 1, at=date.today()),
    "needs at or delay": lambda g: g.schedule("a", 1),
    "not both": lambda g: g.schedule("a", 1, at=datetime.now(timezone.utc), delay=1),
    "messages must be a list": lambda g: g.push_batch({"key": "a", "data": 1}),
    r"messages\[1000\].*data": lambda g: g.push_batch(
        [{"key": "a", "data": 1}] * 1000 + [{"key": "a"}]
    ),
    "'ttl' is not one of": lambda g: g.push_batch([{"key": "a", "data": 1, "ttl": 1}]),
    "ids must be a list": lambda g: g.delete_messages("a", None),
    "users must be a list": lambda g: g.users_online("42"),
    "user must be a string": lambda g: g.remove_receipts("a", None),
    "name must be a string": lambda g: g.cancel_schedule("a", None),
    "token must be a string": lambda g: g.revoke_token("a", None),
    "either id": lambda g: g.remove_phone(42, id=None),
    "either user": lambda g: g.remove_web_push("a", user=None),
    "limit must be from": lambda g: g.messages("a", limit=0),
    "view must be one of": lambda g: list(g.iter_inbox("a", 42, view="new")),
    "type must be one of": lambda g: g.create_stream("a", type="text/plain"),
    "below writer_timeout": lambda g: g.create_stream("a", writer_timeout=1, append_interval=20),
    "user must be a string, not None": lambda g: g.sign_token(None),
    "key must be a string": lambda g: g.sign_key_token(42, None),
    "channels must be a list": lambda g: g.sign_token(42, channels="news"),
    "expires_in must be above 0": lambda g: g.sign_token(42, expires_in=0),
    "looks like a Unix time": lambda g: g.sign_token(42, expires_in=1_800_000_000),
}


def test_bad_input_is_named_before_anything_is_sent(connect, proxy):
    gopush = connect(url=proxy.url)
    for cause, call in BAD_CALLS.items():
        with pytest.raises((TypeError, ValueError), match=cause):
            call(gopush)
    assert proxy.requests == []


def test_any_user_that_the_node_takes_can_be_named(gopush):
    user = "https://example.com/../\t#".ljust(1024, "x")
    assert gopush.user(user)["user"] == user


def test_bad_options_are_named():
    for url in [
        "",
        [],
        "node:6970",
        "ws://node",
        "http://",
        "http://a:b@node",
        "http://node:99999",
    ]:
        with pytest.raises(ValueError, match="url"):
            Gopush(url)
    with pytest.raises(ValueError, match="api_key"):
        Gopush(api_key="a\nb")
    with pytest.raises(TypeError, match="share must be True or False"):
        Gopush(share="false")
    with pytest.raises(ValueError, match="GOPUSH_JWT_HMAC_SECRET"):
        Gopush(jwt_secret="").sign_token(42)


@pytest.mark.parametrize("form", ["{}", "{}\r", '"{}"', " '{}' "])
def test_variables_configure_the_client(node, key, monkeypatch, closed_url, form):
    monkeypatch.setenv("HTTP_PROXY", closed_url)
    for name, value in node.env.items():
        monkeypatch.setenv(name, form.format(value))
    with Gopush() as gopush:
        assert gopush.push(key, 1)["stored"]
        assert may_read(node, key, gopush.sign_token(42))


def may_read(node, key, token):
    url = f"{node.public_url}/v1/inbox/{quote(key, safe='')}?token={token}"
    return httpx2.get(url, trust_env=False, timeout=None).is_success


def test_tokens_open_only_their_keys(gopush, node):
    token = gopush.sign_token(
        42, expires_in=timedelta(hours=1), info="Zoë", channels={"news"}, claims={"sub": "7"}
    )
    claims = json.loads(base64.urlsafe_b64decode(token.split(".")[1] + "=="))
    assert (claims["exp"] - claims["iat"], claims["info"], claims["channels"]) == (
        3600,
        "Zoë",
        ["news"],
    )
    assert may_read(node, "inbox:#42", token)
    assert not may_read(node, "inbox:#7", token)
    assert not may_read(node, "secret", token)
    assert may_read(node, "secret", gopush.sign_key_token(42, "secret"))
    assert not may_read(node, "inbox:#42", gopush.sign_key_token(42, "secret"))


def test_key_token_allows_publishing(gopush):
    def allowed(**options):
        token = gopush.sign_key_token(42, "stage", **options)
        return json.loads(base64.urlsafe_b64decode(token.split(".")[1] + "==")).get("allow")

    assert allowed() is None
    assert allowed(allow={"pub"}) == ["pub"]
    with pytest.raises(TypeError, match="allow"):
        allowed(allow="pub")
    with pytest.raises(ValueError, match="allow"):
        allowed(allow=["publish"])


def test_only_the_backend_says_that_a_user_has_signed_in(connect, proxy):
    gopush = connect(url=proxy.url)
    proxy.script = [(200, {}, b"{}")] * 2
    gopush.register_phone(42, app="ios", token="0a", signed_in=True)
    gopush.register_phone(42, subscription={"endpoint": "a", "signed_in": True})
    assert [json.loads(sent.body).get("signed_in") for sent in proxy.requests] == [True, None]


def test_import_keeps_the_nodes_warning(connect, proxy):
    result = {"imported": 1, "skipped": 0, "refused": [], "warning": "no key wakes this user"}
    proxy.script = [(200, {}, json.dumps(result).encode())]
    phone = {"user": 42, "app": "ios", "token": "0a"}
    assert connect(url=proxy.url).import_phones([phone]) == result


def test_incomplete_list_of_keys_ends_with_an_error(connect, options, proxy):
    pages = [{"keys": ["a"], "next": "a", "incomplete": True}, {"keys": ["b"]}]
    proxy.script = [(200, {}, json.dumps(page).encode()) for page in pages * 2]
    with fails_with("incomplete"):
        list(connect(url=proxy.url).iter_user_keys(42))
    keys = []
    with Gopush(**options | {"url": proxy.url}) as gopush, fails_with("incomplete"):
        keys.extend(gopush.iter_user_keys(42))
    assert keys == ["a", "b"]


def test_threads_share_a_client(node, key):
    with ThreadPoolExecutor(8) as threads:
        list(threads.map(lambda n: node.backend.push(key, n), range(50)))
    assert sorted(stored(node, key)) == list(range(50))


@pytest.mark.filterwarnings("ignore:.*fork:DeprecationWarning")
def test_forked_worker_has_its_own_connection(options, proxy, key):
    with Gopush(**options | {"url": proxy.url}) as gopush:
        gopush.push(key, "parent")
        worker = multiprocessing.get_context("fork").Process(
            target=gopush.push, args=[key, "child"]
        )
        worker.start()
        worker.join()
    parent, child = proxy.requests
    assert (worker.exitcode, parent.port != child.port) == (0, True)


def test_used_client_can_be_sent_to_another_process(node, key):
    with node.backend.create_stream(key + "0") as writer:
        writer.write(1)
        push = pickle.loads(pickle.dumps(node.backend.push))
    assert push(key, 1)["stored"]


def test_ignored_proxy_variable_is_named(connect, closed_url, monkeypatch):
    monkeypatch.setenv("http_proxy", closed_url)
    with pytest.raises(GopushError, match="ignores HTTP_PROXY, so pass proxy"):
        connect(url=closed_url, retry_for=0, proxy="").push("a", 1)


def test_other_event_loops_are_told_the_remedy(options):
    with pytest.raises(RuntimeError, match="under Trio, call the blocking client"):
        AsyncGopush(**options).push("a", 1).send(None)


def test_requests_go_through_the_given_proxy(connect, proxy, closed_url):
    proxy.script = [(200, {}, b"{}")]
    connect(url=closed_url, proxy=proxy.url).key_info("a")
    assert proxy.requests[0].path == closed_url + "/v1/keys/a"


def test_certificates_are_verified(connect, proxy, key, tmp_path, caplog):
    command = """openssl req -x509 -newkey ed25519 -nodes -keyout key -out cert
        -subj /CN=test -addext subjectAltName=IP:127.0.0.1"""
    subprocess.run(command.split(), cwd=tmp_path, check=True)
    context = ssl.SSLContext(ssl.PROTOCOL_TLS_SERVER)
    context.load_cert_chain(tmp_path / "cert", tmp_path / "key")
    proxy.tls = context
    url = proxy.url.replace("http:", "https:")
    with fails_with("unreachable") as raised:
        connect(url=url, retry_for=0).push(key, 1)
    assert "SSL_CERT_FILE" in str(raised.value)
    assert "SSL_CERT_FILE" in caplog.text
    trusting = ssl.create_default_context(cafile=tmp_path / "cert")
    assert connect(url=url, ssl_context=trusting).push(key, 1)["stored"]
    context.verify_mode = ssl.CERT_REQUIRED  # TLS 1.3 reports this refusal after the handshake.
    with pytest.raises(GopushError):
        connect(url=url, ssl_context=trusting, retry_for=0).push(key, 1)


def test_burst_waits_for_free_connections(options, node, key):
    async def push_all():
        async with AsyncGopush(**options) as gopush:
            await asyncio.gather(*(gopush.push(key, n) for n in range(120)))

    asyncio.run(push_all())
    assert sorted(stored(node, key)) == list(range(120))


def test_async_methods_are_coroutine_functions():
    # FastAPI would run any other background task in a thread, and never await its result.
    assert inspect.iscoroutinefunction(AsyncGopush().push)


def test_schemas_are_current():
    need("yaml")
    generator = Path(__file__).parent.parent / "scripts/generate.py"
    subprocess.run([sys.executable, generator, "--check"], check=True)


def test_clients_and_manual_have_every_method_of_the_javascript_package():
    root = Path(__file__).parents[3]
    source = (root / "sdk/js/src/server/gopush.ts").read_text()
    manual = (root / "docs/reference/python.md").read_text()
    names = re.findall(r"^  async (\w+)", source, re.MULTILINE)
    methods = {name for name in dir(Gopush) if not name.startswith("_")}
    assert "pushBatch" in names
    assert {re.sub("([A-Z])", r"_\1", name).lower() for name in names} <= methods
    assert methods - set(dir(AsyncGopush)) == {"close"}
    assert [name for name in methods if not re.search(rf"[`\n]{name}\(", manual)] == []


def test_examples_of_the_manual_print_their_answers(gopush_node):
    page = Path(__file__).parents[3] / "docs/reference/python.md"
    text = page.read_text().replace("```", "")  # An empty line ends an answer.
    names = {"gopush": gopush_node.backend}
    examples = doctest.DocTestParser().get_doctest(text, names, page.name, str(page), 0)
    result = doctest.DocTestRunner(optionflags=doctest.ELLIPSIS).run(examples)
    assert result.attempted > 0
    assert result.failed == 0
