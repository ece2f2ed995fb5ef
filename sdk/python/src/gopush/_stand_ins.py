"""Stand-ins for the secrets that an app's settings need, but that its checkout lacks."""

import base64
import json
import os
import re
import secrets
import sys
from collections.abc import Iterator, Mapping
from typing import Any

if sys.version_info >= (3, 11):
    import tomllib
else:
    import tomli as tomllib

# The node works without these files.
_OPTIONAL_FILES = (
    "api_keys_push_file",
    "api_keys_read_file",
    "cluster.old_secret_file",
    "jwt.old_hmac_secret_file",
    "webhook.old_secret_file",
)
_SECRETS = (
    "cluster.secret",
    "hooks.secret",
    "subscription_jwt.hmac_secret",
    "webhook.secret",
    "webpush.private_key",
)


def parse_settings(text: str) -> dict[str, Any]:
    """Return the values of gopush.toml by their full names, such as webhook.url."""
    try:
        return dict(_flatten("", tomllib.loads(text)))
    except tomllib.TOMLDecodeError:
        # The node reports a mistake, but it may know a newer TOML. Then only the names are found.
        return dict.fromkeys(re.findall(r"""^\s*["']?(\w+)["']?\s*=""", text, re.MULTILINE))


def has_key_for_jwts(settings: Mapping[str, Any]) -> bool:
    """Report whether the settings make "token" the default of auth."""
    pattern = r"jwt\.(.*hmac_secret|public_key|jwks_url)"
    return any(re.search(pattern, name) and value for name, value in settings.items())


def missing_files(settings: Mapping[str, Any]) -> list[str]:
    """Return the settings that name a file of secrets which does not exist."""
    names = [*_OPTIONAL_FILES, *(f"{name}_file" for name in _SECRETS)]
    return [name for name in names if _is_missing(settings.get(name))]


def drop_apps_without_keys(settings: Mapping[str, Any]) -> dict[str, str]:
    """Return environment variables that leave out each app whose secret file is missing."""
    variables = {}
    for name, file in ("phone_app", "key_file"), ("pusher", "secret_file"):
        apps = settings.get(name)
        if isinstance(apps, list) and all(isinstance(app, dict) for app in apps):
            usable = [app for app in apps if not _is_missing(app.get(file))]
            if usable != apps:
                variables[f"GOPUSH_{name.upper()}"] = json.dumps(usable)
    return variables


def invent_secrets(settings: Mapping[str, Any]) -> dict[str, str]:
    """Return an environment variable with a random value for each secret that is missing."""
    missing = missing_files(settings)
    if settings.get("webhook.url") and not settings.get("webhook.secret_file"):
        missing.append("webhook.secret_file")  # In production, a variable may supply the secret.
    return {
        "GOPUSH_" + name.replace(".", "_").upper(): _random_secret(name)
        for name in _SECRETS
        if f"{name}_file" in missing and not settings.get(name)
    }


def _is_missing(file: object) -> bool:
    return bool(file) and not os.path.exists(str(file))


def _random_secret(name: str) -> str:
    if name == "webhook.secret":
        return "whsec_" + base64.b64encode(secrets.token_bytes(32)).decode()
    return secrets.token_urlsafe(32)


def _flatten(prefix: str, table: Mapping[str, Any]) -> Iterator[tuple[str, Any]]:
    for name, value in table.items():
        if isinstance(value, dict):
            yield from _flatten(f"{prefix}{name}.", value)
        else:
            yield prefix + name, value
