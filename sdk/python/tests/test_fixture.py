import json
import subprocess
import urllib.request

import pytest
from support import fails_with, until

from gopush import Gopush, verify_webhook
from gopush.testing import Node


@pytest.fixture
def gopush_settings(pytestconfig, tmp_path, monkeypatch):
    """The file of "gopush init", as an editor on Windows saves it, without its secret files."""
    subprocess.run([pytestconfig.getoption("gopush_binary"), "init"], cwd=tmp_path, check=True)
    (tmp_path / "jwt-secret").unlink()
    (tmp_path / "api-keys").unlink()
    monkeypatch.setenv("GOPUSH_STORE", "a value that the node would refuse")
    return "\ufeff" + (tmp_path / "gopush.toml").read_text().replace("\n", "\r\n")


def test_fixture_runs_the_apps_settings_with_its_own_data(gopush_node, tmp_path):
    Gopush().push("inbox:#42", "hello")
    assert gopush_node.wait_for_messages("inbox:#42")[0]["data"] == "hello"
    with pytest.raises(AssertionError, match="has 1 stored messages, want 2"):
        gopush_node.wait_for_messages("inbox:#42", 2, timeout=0)
    with fails_with("api_key_missing"):
        Gopush(api_key="").push("inbox:#42", "hello")
    assert not (tmp_path / "gopush-data").exists()
    gopush_node.close()


@pytest.mark.parametrize(
    ("settings", "auth"),
    [("", "none"), ('jwt.hmac_secret_file = "missing"', "token"), ('auth = "token"', "token")],
)
def test_auth_is_that_of_a_node_with_the_same_settings(pytestconfig, settings, auth):
    with (
        Node(settings, binary=pytestconfig.getoption("gopush_binary")) as node,
        urllib.request.urlopen(node.public_url + "/1/msg/get?k=k&m=0") as response,
    ):
        assert (json.load(response)["ret"] == 0) == (auth == "none")


def test_failed_start_names_its_cause(pytestconfig, tmp_path):
    with pytest.raises(RuntimeError, match="engine"):
        Node('engine = "steam"', binary=pytestconfig.getoption("gopush_binary"))
    with pytest.raises(FileNotFoundError, match="--gopush-binary"):
        Node(binary=tmp_path / "missing")


@pytest.mark.parametrize(
    "secret", ["", "secret_file = 'missing'", "secret_file = '{config_dir}/present'"]
)
def test_missing_secrets_get_stand_ins(pytestconfig, proxy, tmp_path, monkeypatch, secret):
    own = "whsec_" + "abcd" * 8
    monkeypatch.chdir(tmp_path)
    (tmp_path / "present").write_text(own)
    settings = f"""
        api_keys_push_file = "missing"
        hooks.secret_file = "missing"
        subscription_jwt = {{ hmac_secret_file = "missing" }}
        webpush = {{ private_key_file = "missing", contact = "mailto:test@example.com" }}
        [webhook]
        url = "{proxy.url}"
        old_secret_file = "missing"
        {secret}
    """
    proxy.script = [(200, {}, b"")]
    with Node(settings, binary=pytestconfig.getoption("gopush_binary")) as node:
        node.backend.push("inbox:#42", "hello", wake_after=1)
        until(lambda: proxy.requests)
    expected = own if "present" in secret else node.env["GOPUSH_WEBHOOK_SECRET"]
    assert verify_webhook(proxy.requests[0].body, proxy.requests[0].headers, expected)


def test_apps_without_their_keys_are_left_out(pytestconfig, closed_url):
    settings = f"""
        pusher = [{{ id = "1", key = "shop", secret_file = "missing" }}]
        phone_app = [
            {{ name = "android", service = "fcm", key_file = "missing" }},
            {{ name = "expo", service = "expo", url = "{closed_url}" }},
        ]
    """
    with Node(settings, binary=pytestconfig.getoption("gopush_binary")) as node:
        node.backend.register_phone(42, app="expo", token="ExponentPushToken[a]")
