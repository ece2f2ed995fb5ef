"""What both clients share: their options, and the signing of tokens."""

import base64
import hmac
import os
import ssl
import time
from collections.abc import Callable, Iterable, Mapping, Sequence
from typing import Any, Generic, Literal, TypeVar

import httpx2

from . import _check as check
from ._check import Duration, Name
from ._json import Encoder
from ._network import Network
from ._session import Session, without_none
from ._share import MIN_TIMEOUT
from ._transport import AsyncTransport, Transport

AnyTransport = TypeVar("AnyTransport", bound=Transport | AsyncTransport)


class BaseClient(Generic[AnyTransport]):
    _transport_class: Callable[[Network], AnyTransport]

    def __init__(
        self,
        url: str | Sequence[str] | None = None,
        *,
        api_key: str | None = None,
        jwt_secret: str | None = None,
        timeout: Duration = 10,
        retry_for: Duration = 30,
        json_default: Callable[[Any], object] | None = None,
        ssl_context: ssl.SSLContext | None = None,
        proxy: str | None = None,
        share: bool = True,
    ) -> None:
        """Create a client. It connects when it is first used.

        Args:
            url: An admin listener, https://DOMAIN/backend, or a list of these. The default is the
                variable GOPUSH_URL, or else http://127.0.0.1:6970.
            api_key: The secret of an API key. The default is GOPUSH_API_KEY.
            jwt_secret: The node's jwt.hmac_secret. The default is GOPUSH_JWT_HMAC_SECRET.
            timeout: The time for which an attempt waits to connect, to send or to receive.
            retry_for: The time for which a failed request is repeated.
            json_default: Converts a value that JSON lacks, or raises a TypeError.
            ssl_context: The trusted authorities and the client certificate for HTTPS.
            proxy: The URL of an HTTP proxy.
            share: Whether concurrent pushes share requests. They never do if timeout is below 10.
        """
        api_key = _option("api_key", api_key, "GOPUSH_API_KEY")
        if not (api_key.isascii() and api_key.isprintable()):
            raise ValueError("api_key must be one line of printable ASCII characters")
        timeout = check.seconds("timeout", timeout)
        if timeout == 0:
            raise ValueError("timeout must be above 0")
        if not isinstance(share, bool):
            raise check.wrong_type("share", "True or False", share)
        network = Network(_check_urls(url), ssl_context, proxy)
        self._session = Session(
            network,
            api_key,
            timeout=timeout,
            retry_for=check.seconds("retry_for", retry_for),
            may_share=share and timeout >= MIN_TIMEOUT,
            encoder=Encoder(json_default),
        )
        self._jwt_secret = _option("jwt_secret", jwt_secret, "GOPUSH_JWT_HMAC_SECRET")
        self._transport = self._transport_class(network)

    def sign_token(
        self,
        user: Name,
        *,
        expires_in: Duration = 600,
        info: object = None,
        channels: Iterable[str] | None = None,
        claims: Mapping[str, object] | None = None,
    ) -> str:
        """Return a JWT with which a client connects as a user. The user "" is anonymous.

        Other users may see info. The node subscribes the connection to the keys in channels.
        Further claims, such as aud, cannot replace those that the other arguments set.
        """
        if channels is not None:
            channels = [check.name("key", key) for key in check.items("channels", channels)]
        own = without_none({"info": info, "channels": channels})
        return self._sign(user, expires_in, {**(claims or {}), **own})

    def sign_key_token(
        self,
        user: Name,
        key: str,
        *,
        expires_in: Duration = 600,
        info: object = None,
        allow: Iterable[Literal["pub"]] | None = None,
        claims: Mapping[str, object] | None = None,
    ) -> str:
        """Return a subscription JWT, which opens only one key for a user.

        With allow=["pub"], the subscriber may publish to the key, unless a namespace sets publish.
        """
        if allow is not None:
            allow = check.items("allow", allow)
            if not set(allow) <= {"pub"}:
                raise ValueError(f'allow must be ["pub"] or [], not {allow!r}')
        own = without_none({"info": info, "channel": check.name("key", key), "allow": allow})
        return self._sign(user, expires_in, {**(claims or {}), **own})

    def _sign(self, user: Name, expires_in: Duration, claims: Mapping[str, object]) -> str:
        if not self._jwt_secret:
            raise ValueError("signing needs jwt_secret, or the variable GOPUSH_JWT_HMAC_SECRET")
        lifetime = check.whole_seconds("expires_in", expires_in)
        if lifetime == 0:
            raise ValueError("expires_in must be above 0")
        # The node refuses the same range in its durations. Such a token would be valid for decades.
        if 1.6e9 <= lifetime < 1.99e9:
            raise ValueError(
                f"expires_in counts seconds from now, but {lifetime} looks like a Unix time"
            )
        subject = "" if user == "" else check.user(user)
        now = int(time.time())
        payload = self._session.encode(
            {**claims, "sub": subject, "iat": now, "exp": now + lifetime}
        )
        signed = _base64url(b'{"alg":"HS256","typ":"JWT"}') + "." + _base64url(payload)
        signature = hmac.digest(self._jwt_secret.encode(), signed.encode(), "sha256")
        return f"{signed}.{_base64url(signature)}"


def _base64url(data: bytes) -> str:
    return base64.urlsafe_b64encode(data).decode().rstrip("=")


def _option(what: str, value: object, variable: str) -> str:
    """Return a text option, or the environment variable if the option is None."""
    if isinstance(value, str):
        return value.strip()
    if value is not None:
        raise check.wrong_type(what, "a string", value)
    text = os.environ.get(variable, "").strip()
    # Unlike a shell, "docker run --env-file" keeps quotation marks. A node removes them too.
    for mark in "\"'":
        if text.startswith(mark) and text.endswith(mark) and text.count(mark) == 2:
            return text[1:-1]
    return text


def _check_urls(url: str | Sequence[str] | None) -> list[str]:
    if url is None:
        url = _option("url", None, "GOPUSH_URL") or "http://127.0.0.1:6970"
    given = [url] if isinstance(url, str) else check.items("url", url)
    urls = [check.text("url", text).strip().rstrip("/") for text in given]
    if not urls or not all(map(_is_node_url, urls)):
        raise ValueError(
            "url or GOPUSH_URL must look like http://127.0.0.1:6970, "
            "without a user, a password or a query"
        )
    return urls


def _is_node_url(text: str) -> bool:
    try:
        url = httpx2.URL(text)
    except httpx2.InvalidURL:
        return False
    if url.userinfo or any(character in text for character in "?#, "):
        return False
    return url.scheme in ("http", "https") and url.host != "" and 0 <= (url.port or 0) < 1 << 16
