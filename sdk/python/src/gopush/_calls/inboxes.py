"""Inboxes, unread counts and receipts."""

from collections.abc import Iterable
from datetime import datetime, timedelta, timezone
from typing import Literal, get_args

from .. import _check as check
from .. import schemas
from .._check import Name
from .._json import decode_payloads
from .._session import Session, key_path, user_path
from .._steps import Pages, Steps, paginate

View = Literal["inbox", "unread", "archived", "all"]
Mark = Literal["read", "unread", "archived", "unarchived"]

_KEYS_PER_REQUEST = 100


def inbox(
    session: Session,
    key: str,
    user: Name,
    *,
    view: View | None = None,
    before: str | None = None,
    limit: int = 100,
    ids: Iterable[str] | None = None,
) -> Steps[schemas.InboxPage]:
    """Return a page of messages, newest first, with the marks and counts of a user.

    The default view is "inbox", or "all" with ids. With the limit 0, the page has only the counts.
    """
    ids = _check_ids(ids)
    path = key_path(
        key,
        "/inbox",
        user=check.user(user),
        view=check.choice("view", view, *get_args(View), None),
        before=before,
        id=ids,
        # An empty list would vanish from the query, which would then select all messages.
        limit=0 if ids == [] else check.limit(limit, 0, 100),
    )
    page: schemas.InboxPage = yield from session.call("GET", path)
    decode_payloads(page["messages"])
    return page


def iter_inbox(
    session: Session, key: str, user: Name, *, view: View | None = None
) -> Pages[schemas.InboxMessage]:
    """Iterate over the messages of a user's inbox, newest first."""
    return paginate("messages", lambda before: inbox(session, key, user, view=view, before=before))


def change_inbox(
    session: Session,
    key: str,
    user: Name,
    *,
    mark: Mark | None = None,
    ids: Iterable[str] | None = None,
    seen: str | None = None,
    mute: bool | datetime | timedelta | str | None = None,
) -> Steps[schemas.InboxState]:
    """Mark up to 100 messages, move the seen position, or mute the key, for a user."""
    if isinstance(mute, timedelta):
        mute = datetime.now(timezone.utc) + mute
    body = {
        "mark": check.choice("mark", mark, *get_args(Mark), None),
        "ids": _check_ids(ids),
        "seen": check.optional_id("seen", seen),
        "mute": mute if mute is None or isinstance(mute, bool) else check.time("mute", mute),
    }
    return session.call("POST", key_path(key, "/inbox", user=check.user(user)), body)


def mark_read(
    session: Session, key: str, user: Name, id: str | None = None
) -> Steps[schemas.Position]:
    """Mark the messages up to an ID as read for a user. Without an ID, mark all of them."""
    path = key_path(key, "/receipts", user=check.user(user), id=check.optional_id("id", id))
    return session.call("POST", path)


def unread(session: Session, user: Name, keys: Iterable[str]) -> Steps[list[schemas.UnreadCount]]:
    """Return the unread count of a user in each of the keys, in their order."""
    path = user_path(user, "/unread")
    keys = [check.name("key", key) for key in check.items("keys", keys)]
    counts = []
    for start in range(0, len(keys), _KEYS_PER_REQUEST):
        body = {"keys": keys[start : start + _KEYS_PER_REQUEST]}
        result = yield from session.call("POST", path, body)
        counts += result["counts"]
    return counts


def receipts(
    session: Session,
    key: str,
    *,
    user: Name | None = None,
    after: str | None = None,
    limit: int = 100,
) -> Steps[schemas.ReceiptPage]:
    """Return a page of the positions of devices and the read markers of users in a key."""
    user = check.optional_user(user)
    path = key_path(key, "/receipts", user=user, after=after, limit=check.limit(limit))
    return session.call("GET", path)


def iter_receipts(
    session: Session, key: str, *, user: Name | None = None
) -> Pages[schemas.Receipt]:
    """Iterate over the positions in a key."""
    return paginate("receipts", lambda after: receipts(session, key, user=user, after=after))


def remove_receipts(
    session: Session, key: str, user: Name, *, reason: str | None = None
) -> Steps[schemas.RemovedReceipts]:
    """Remove the positions and the Web Push subscriptions of a user in a key."""
    path = key_path(key, "/receipts", user=check.user(user), reason=reason)
    return session.call("DELETE", path)


def _check_ids(ids: Iterable[str] | None) -> list[str] | None:
    if ids is None:
        return None
    return [check.message_id("each of the ids", each) for each in check.items("ids", ids, most=100)]
