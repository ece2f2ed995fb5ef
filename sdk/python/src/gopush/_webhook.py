"""The verification of webhooks. The signature is that of https://www.standardwebhooks.com."""

import base64
import hmac
import json
import re
import time
from collections.abc import Iterable, Sequence
from typing import Protocol

from . import _check as check
from ._errors import WebhookError
from .schemas import Event

_TOLERANCE_SECONDS = 300
_SECRET = re.compile(r"whsec_([A-Za-z0-9+/]{32,}={0,2})")
_SIGNATURE = re.compile(r"\bv1,([A-Za-z0-9+/]{43}=)")
_TIMESTAMP = re.compile(r"[0-9]{1,15}")


class Headers(Protocol):
    """A dict, or the headers of a request in Django, Flask, Starlette or http.server."""

    def items(self) -> Iterable[tuple[str, str]]: ...


def verify_webhook(body: bytes, headers: Headers, secret: str | Sequence[str]) -> list[Event]:
    """Check the signature and the age of a webhook, and return its events.

    The secret is the setting webhook.secret, or a list of secrets of which one must match. A
    request that cannot be trusted raises a WebhookError. Ignore events of unknown types.
    """
    secrets = secret if isinstance(secret, (list, tuple)) and secret else [secret]
    keys = [_decode_secret(each) for each in secrets]
    if not isinstance(body, (bytes, bytearray)):
        raise check.wrong_type("body", "the raw bytes of the request", body)
    webhook_id = _read_header(headers, "webhook-id")
    timestamp = _read_header(headers, "webhook-timestamp")
    signatures = _SIGNATURE.findall(_read_header(headers, "webhook-signature"))
    if (
        not _TIMESTAMP.fullmatch(timestamp)
        or abs(time.time() - int(timestamp)) > _TOLERANCE_SECONDS
    ):
        message = "the webhook's timestamp is more than 5 minutes off; check both clocks"
        raise WebhookError("bad_timestamp", message)
    signed = f"{webhook_id}.{timestamp}.".encode(errors="surrogatepass") + body
    for key in keys:
        expected = base64.b64encode(hmac.digest(key, signed, "sha256")).decode()
        if any(hmac.compare_digest(expected, signature) for signature in signatures):
            return _parse_events(body)
    message = "the webhook's signature is wrong; check the secret, and pass the raw body"
    raise WebhookError("bad_signature", message)


def _decode_secret(secret: object) -> bytes:
    found = _SECRET.fullmatch(check.text("the webhook secret", secret).strip())
    if not found or len(found[1]) % 4 != 0:
        raise ValueError("the webhook secret must be whsec_ followed by base64")
    return base64.b64decode(found[1])


def _read_header(headers: Headers, name: str) -> str:
    text = " ".join(value for other, value in headers.items() if other.lower() == name)
    if not text:
        raise WebhookError("bad_headers", f"the request has no header {name}")
    return text


def _parse_events(body: bytes) -> list[Event]:
    try:
        events = json.loads(body)["events"]
    except (ValueError, LookupError, TypeError):
        events = None
    if not isinstance(events, list):
        raise WebhookError("bad_body", "the body is not JSON with a list of events")
    return events
