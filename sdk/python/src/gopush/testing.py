"""A real node for the tests of an app. With pytest, use the fixture gopush_node."""

import hashlib
import json
import os
import re
import secrets
import shutil
import subprocess
import tempfile
import time
from pathlib import Path
from typing import Any

from . import _check as check
from ._client import Gopush
from ._stand_ins import (
    drop_apps_without_keys,
    has_key_for_jwts,
    invent_secrets,
    missing_files,
    parse_settings,
)
from .schemas import Message

__all__ = ["Node"]

_START_SECONDS = 60
_POLL_SECONDS = 0.01

# These settings suit a small node on a busy machine.
_DEFAULTS = {
    "engine": "net",
    "loops": "1",
    "min_free_bytes": "0",
    "store_timeout": "1m",
    "first_packet_timeout": "1m",
    "drain_timeout": "0s",
    "shutdown_timeout": "1s",
}

_API_KEY_SETTINGS = ("api_keys", "api_keys_file", "api_keys_on_loopback")


class Node:
    """Runs the program gopush on free ports, with temporary data, until close is called.

    The settings are text in the format of gopush.toml. The listeners, the data directory, the log,
    the JWT secret and api_keys_file are always replaced. The node really uses the databases and
    URLs that the settings name. It does not read the GOPUSH_ variables. A missing secret, such as
    that of the webhook, gets a random value, which is in env.

    In Redis or PostgreSQL, the node has its own prefix or schema and removes it in the end, unless
    the settings choose one. With postgres.outbox, it reads the default schema's outbox, and stores
    its messages in its directory.

    Attributes:
        backend: A client that has all rights, and that can sign tokens.
        public_url: The listener for clients.
        admin_url: The listener for backends.
        ops_url: The listener for health checks and metrics.
        api_key: The secret of the API key of backend.
        jwt_secret: The setting jwt.hmac_secret.
    """

    def __init__(self, settings: str = "", *, binary: str | os.PathLike[str] = "gopush") -> None:
        if not isinstance(settings, str):
            raise check.wrong_type("settings", "text in the format of gopush.toml", settings)
        program = shutil.which(os.fspath(binary))
        if program is None:
            raise FileNotFoundError(
                f"the program {binary} was not found; put gopush into your PATH, "
                "or name it with pytest --gopush-binary=FILE"
            )
        settings = settings.removeprefix("\N{BYTE ORDER MARK}")
        # The node reads a copy of the settings, but the app's files are in the working directory.
        settings = settings.replace("{config_dir}", ".")
        self._settings = parse_settings(settings)
        self._stand_ins = invent_secrets(self._settings)
        self.api_key = secrets.token_hex(32)
        self.jwt_secret = secrets.token_hex(32)
        self._program = os.path.abspath(program)
        self._directory = Path(tempfile.mkdtemp(prefix="gopush-test-"))
        try:
            self._write_files(settings)
            self._start()
        except BaseException:
            shutil.rmtree(self._directory)
            raise

    def __enter__(self) -> "Node":
        return self

    def __exit__(self, *_: object) -> None:
        self.close()

    @property
    def env(self) -> dict[str, str]:
        """The variables of backend.env for this node, and those of the missing secrets."""
        return {
            **self._stand_ins,
            "GOPUSH_URL": self.admin_url,
            "GOPUSH_API_KEY": self.api_key,
            "GOPUSH_JWT_HMAC_SECRET": self.jwt_secret,
        }

    @property
    def log(self) -> str:
        """What the node has logged so far."""
        return (self._directory / "log").read_text("utf-8", "replace")

    def wait_for_messages(
        self, key: str, count: int = 1, *, timeout: check.Duration = 10
    ) -> list[Message]:
        """Wait until a key has at least count stored messages, and return all, oldest first.

        After the timeout, it raises an AssertionError.
        """
        deadline = time.monotonic() + check.seconds("timeout", timeout)
        while len(messages := list(self.backend.iter_messages(key))) < count:
            if time.monotonic() > deadline:
                raise AssertionError(f"{key!r} has {len(messages)} stored messages, want {count}")
            time.sleep(_POLL_SECONDS)
        return messages

    def crash_and_restart(self) -> None:
        """Kill the node, and start it with the same data. The URLs and backend change."""
        self.backend.close()
        self._kill()
        self._start()

    def close(self) -> None:
        """Stop the node and delete its data. Later calls have no effect."""
        self.backend.close()
        self._process.terminate()
        try:
            self._process.wait(_START_SECONDS)
        finally:
            self._kill()
            shutil.rmtree(self._directory, ignore_errors=True)

    def _kill(self) -> None:
        self._process.kill()
        self._process.wait()

    def _write_files(self, settings: str) -> None:
        (self._directory / "gopush.toml").write_bytes(settings.encode())
        (self._directory / "api-keys").write_text(f"gopushtest:{self.api_key}")
        (self._directory / "jwt-secret").write_text(self.jwt_secret)

    def _flags(self) -> list[str]:
        values = {
            **{name: value for name, value in _DEFAULTS.items() if name not in self._settings},
            **dict.fromkeys(missing_files(self._settings), ""),
            **dict.fromkeys(["public", "admin", "ops"], "127.0.0.1:0"),
            "config": self._directory / "gopush.toml",
            "data": self._directory / "data",
            "api_keys_file": self._directory / "api-keys",
            "jwt.hmac_secret": "",
            "jwt.hmac_secret_file": self._directory / "jwt-secret",
            "log_format": "json",
            "log_level": "info",
            **self._separate_data(),
        }
        # The test node's own API key must not make it stricter than a node with the same settings.
        if not any(name in self._settings for name in _API_KEY_SETTINGS):
            values["api_keys_on_loopback"] = "false"
        # The test node's own JWT secret must not make it stricter either.
        if "auth" not in self._settings and not has_key_for_jwts(self._settings):
            values["auth"] = "none"
        return [f"--{name.replace('_', '-')}={value}" for name, value in values.items()]

    def _separate_data(self) -> dict[str, str]:
        """Return the settings that give the node its own data in Redis or PostgreSQL."""
        # The node removes only a prefix or schema whose name follows from its API key in this way.
        name = "test_" + hashlib.sha256(self.api_key.encode()).hexdigest()[:16]
        store = self._settings.get("store")
        if store == "redis" and "redis.prefix" not in self._settings:
            return {"redis.prefix": f"gopush:{name}:"}
        if store != "postgres" or "postgres.schema" in self._settings:
            return {}
        if not self._settings.get("postgres.outbox"):
            return {"postgres.schema": f"gopush_{name}"}
        # The app's SQL names the schema of the outbox, so only the messages can move.
        return {} if "cluster.registry" in self._settings else {"store": "pebble"}

    def _start(self) -> None:
        command = [self._program, "serve", *self._flags()]
        env = {name: value for name, value in os.environ.items() if not name.startswith("GOPUSH_")}
        env.update(self._stand_ins | drop_apps_without_keys(self._settings))
        with (self._directory / "log").open("wb") as log:
            self._process = subprocess.Popen(
                command, env=env, stdin=subprocess.DEVNULL, stdout=log, stderr=log
            )
        try:
            ready = self._await_ready()
        except BaseException:
            self._kill()
            raise
        self.public_url = f"http://{ready['public'][0]}"
        self.admin_url = f"http://{ready['admin'][0]}"
        self.ops_url = f"http://{ready['ops'][0]}"
        self.backend = Gopush(
            self.admin_url, api_key=self.api_key, jwt_secret=self.jwt_secret, timeout=60
        )

    def _await_ready(self) -> Any:
        """Return the line of the log that has the node's addresses."""
        deadline = time.monotonic() + _START_SECONDS
        while self._process.poll() is None and time.monotonic() < deadline:
            if line := re.search(r'^\{.*"msg":"ready".*\n', self.log, re.MULTILINE):
                return json.loads(line[0])
            time.sleep(_POLL_SECONDS)
        raise RuntimeError(f"the node has not started:\n{self.log}")
