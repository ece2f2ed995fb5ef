"""Phones and Web Push subscriptions."""

from collections.abc import Iterable

from .. import _check as check
from .. import schemas
from .._check import Name
from .._errors import had_no_effect
from .._session import Session, key_path, user_path
from .._steps import Pages, Steps, paginate

_PHONES_PER_REQUEST = 1000


def phones(session: Session, user: Name) -> Steps[schemas.PhoneList]:
    """Return the phones of a user, and the browsers that are registered without a key."""
    return session.call("GET", user_path(user, "/phones"))


def register_phone(
    session: Session,
    user: Name,
    *,
    app: str | None = None,
    token: str | None = None,
    subscription: schemas.PhoneAddress | None = None,
    signed_in: bool = False,
) -> Steps[schemas.RegisteredPhone]:
    """Register or renew a phone by its app and token, or a browser by its PushSubscription.

    The device then no longer belongs to any other user. Set signed_in only if the user has just
    signed in, so that the user is notified again after a revocation.
    """
    if subscription is None:
        body = _check_address(app, token)
    elif app is None and token is None:
        body = check.mapping("subscription", subscription)
    else:
        raise TypeError("pass either subscription, or app and token")
    # The subscription comes from a browser, which must not be able to set this member.
    body["signed_in"] = True if signed_in else None
    return session.call("POST", user_path(user, "/phones"), body)


def remove_phone(
    session: Session,
    user: Name,
    *,
    id: str | None = None,
    app: str | None = None,
    token: str | None = None,
    reason: str | None = None,
) -> Steps[schemas.Removed]:
    """Remove one phone of a user, by its ID or by its app and token."""
    if (id is None) == (app is None and token is None):
        raise TypeError("pass either id, or app and token")
    path = user_path(user, "/phones", id=check.optional_name("id", id), reason=reason)
    return session.call("DELETE", path, _check_address(app, token) if id is None else None)


def remove_all_phones(
    session: Session, user: Name, *, reason: str | None = None
) -> Steps[schemas.Removed]:
    """Remove all phones of a user."""
    return session.call("DELETE", user_path(user, "/phones", reason=reason))


def import_phones(
    session: Session, phones: Iterable[schemas.PhoneOfUser]
) -> Steps[schemas.ImportedPhones]:
    """Register any number of phones, except those whose tokens are registered already."""
    rows = []
    for index, phone in enumerate(check.items("phones", phones)):
        row = check.mapping(f"phones[{index}]", phone)
        user = check.user(row.get("user"), f"the user of phones[{index}]")
        rows.append({"user": user, "app": row.get("app"), "token": row.get("token")})
    total = schemas.ImportedPhones(imported=0, skipped=0, refused=[])
    for start in range(0, len(rows), _PHONES_PER_REQUEST):
        body = {"phones": rows[start : start + _PHONES_PER_REQUEST]}
        part = yield from session.call("POST", "/v1/phones/import", body)
        total["imported"] += part["imported"]
        total["skipped"] += part["skipped"]
        if "warning" in part:
            total.setdefault("warning", part["warning"])
        for refused in part["refused"]:
            refused["index"] += start
            total["refused"].append(refused)
    return total


def test_phones(session: Session, user: Name) -> Steps[schemas.PhoneTest]:
    """Send a test notification to each phone of a user, and return the services' answers."""
    return session.call("POST", user_path(user, "/phones/test"), may_repeat=had_no_effect)


def web_push(
    session: Session,
    key: str,
    *,
    user: Name | None = None,
    after: str | None = None,
    limit: int = 100,
) -> Steps[schemas.WebPushPage]:
    """Return a page of the Web Push subscriptions for one key."""
    user = check.optional_user(user)
    path = key_path(key, "/webpush", user=user, after=after, limit=check.limit(limit))
    return session.call("GET", path)


def iter_web_push(
    session: Session, key: str, *, user: Name | None = None
) -> Pages[schemas.WebPushSubscription]:
    """Iterate over the Web Push subscriptions for one key."""
    return paginate("subscriptions", lambda after: web_push(session, key, user=user, after=after))


def remove_web_push(
    session: Session,
    key: str,
    *,
    user: Name | None = None,
    id: str | None = None,
    reason: str | None = None,
) -> Steps[schemas.Removed]:
    """Remove the Web Push subscriptions of a user in a key, or the subscription with an ID."""
    if (user is None) == (id is None):
        raise TypeError("pass either user or id")
    user = check.optional_user(user)
    path = key_path(key, "/webpush", user=user, id=check.optional_name("id", id), reason=reason)
    return session.call("DELETE", path)


def _check_address(app: str | None, token: str | None) -> dict[str, object]:
    return {"app": check.text("app", app), "token": check.text("token", token)}
