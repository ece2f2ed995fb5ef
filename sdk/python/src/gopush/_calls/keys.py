"""The stored messages, scheduled pushes, members and registered tokens of a key."""

import logging
import time
from collections.abc import Iterable

from .. import _check as check
from .. import schemas
from .._check import Duration, Name
from .._errors import GopushError, is_temporary
from .._json import decode_payloads
from .._session import Request, Session, key_path, parse_json
from .._steps import Pages, Steps, paginate

_IDS_PER_REQUEST = 100
_POSITION_TIMEOUT = 1  # The method position waits this many seconds for a node.
_POSITION_MARGIN = 60  # Its substitute for a position lies this many seconds in the past.


def messages(
    session: Session,
    key: str,
    *,
    after: str | None = None,
    before: str | None = None,
    limit: int = 100,
    reverse: bool = False,
) -> Steps[schemas.MessagePage]:
    """Return a page of stored messages. With reverse, pass next as before instead of after."""
    path = key_path(
        key,
        "/messages",
        after=check.optional_id("after", after),
        before=check.optional_id("before", before),
        limit=check.limit(limit),
        reverse="true" if reverse else None,
    )
    page: schemas.MessagePage = yield from session.call("GET", path)
    decode_payloads(page["messages"])
    return page


def iter_messages(
    session: Session,
    key: str,
    *,
    after: str | None = None,
    before: str | None = None,
    reverse: bool = False,
) -> Pages[schemas.Message]:
    """Iterate over the stored messages of a key, oldest first unless reverse is set."""

    def read_page(cursor: str | None) -> Steps[schemas.MessagePage]:
        if reverse:
            return messages(session, key, after=after, before=cursor or before, reverse=True)
        return messages(session, key, after=cursor or after, before=before)

    return paginate("messages", read_page)


def delete_messages(
    session: Session, key: str, ids: Iterable[str], *, reason: str | None = None
) -> Steps[schemas.Deleted]:
    """Delete the messages with the given IDs. An empty list deletes nothing."""
    ids = [check.message_id("each of the ids", each) for each in check.items("ids", ids)]
    deleted = 0
    for start in range(0, len(ids), _IDS_PER_REQUEST):
        path = key_path(key, "/messages", id=ids[start : start + _IDS_PER_REQUEST], reason=reason)
        result = yield from session.call("DELETE", path)
        deleted += result["deleted"]
    return {"deleted": deleted}


def delete_all_messages(
    session: Session, key: str, *, reason: str | None = None
) -> Steps[schemas.Deleted]:
    """Delete all stored messages of a key."""
    return session.call("DELETE", key_path(key, "/messages", reason=reason))


def scheduled(
    session: Session, key: str, *, after: str | None = None, limit: int = 100
) -> Steps[schemas.ScheduledPage]:
    """Return a page of the scheduled pushes of a key, in the order of their names."""
    path = key_path(key, "/scheduled", after=after, limit=check.limit(limit))
    page: schemas.ScheduledPage = yield from session.call("GET", path)
    decode_payloads(page["scheduled"])
    return page


def iter_scheduled(session: Session, key: str) -> Pages[schemas.ScheduledPush]:
    """Iterate over the scheduled pushes of a key."""
    return paginate("scheduled", lambda after: scheduled(session, key, after=after))


def cancel_schedule(
    session: Session, key: str, name: Name, *, reason: str | None = None
) -> Steps[schemas.Cancelled]:
    """Cancel a scheduled push. If the result counts it, the message will never be stored."""
    path = key_path(key, "/scheduled", name=check.name("name", name), reason=reason)
    return session.call("DELETE", path)


def cancel_all_schedules(
    session: Session, key: str, *, reason: str | None = None
) -> Steps[schemas.Cancelled]:
    """Cancel all scheduled pushes of a key."""
    return session.call("DELETE", key_path(key, "/scheduled", reason=reason))


def key_info(session: Session, key: str) -> Steps[schemas.KeyInfo]:
    """Return the numbers of subscribers and stored messages of a key."""
    return session.call("GET", key_path(key))


def position(session: Session, key: str) -> Steps[str]:
    """Return the ID after which a page must subscribe to a key so that it misses no stored message.

    Call it before you read the data that the page shows. A page must render even if the node is
    down, so this method makes one attempt with a timeout of a second. If that attempt fails, it
    returns the time of a minute ago as an ID, and the page may get messages that it already shows.
    The first refusal, as of a wrong API key, is logged. key_info has the same position, but
    retries and raises errors.
    """
    substitute = f"{int((time.time() - _POSITION_MARGIN) * 1000)}-0"
    request = Request("GET", key_path(key), timeout=_POSITION_TIMEOUT)
    try:
        info: schemas.KeyInfo = parse_json((yield from session.attempt(request)), dict)
    except GopushError as error:
        if not is_temporary(error) and not session.has_warned_of_position:
            session.has_warned_of_position = True
            logging.getLogger("gopush").warning(
                "Cannot read the position of %s, so pages get the last minute's messages again: %s",
                key,
                error.message,
            )
        return substitute
    return info.get("position", substitute)


def presence(
    session: Session, key: str, *, after: str | None = None, limit: int = 100
) -> Steps[schemas.MemberPage]:
    """Return a page of the members of a key."""
    return session.call("GET", key_path(key, "/presence", after=after, limit=check.limit(limit)))


def iter_presence(session: Session, key: str) -> Pages[schemas.ClientInfo]:
    """Iterate over the members of a key."""
    return paginate("clients", lambda after: presence(session, key, after=after))


def disconnect_key(
    session: Session, key: str, *, reason: str | None = None
) -> Steps[schemas.Closed]:
    """Disconnect the subscribers of a key. They may reconnect."""
    return session.call("DELETE", key_path(key, "/connections", reason=reason))


def register_token(
    session: Session,
    key: str,
    *,
    token: str | None = None,
    user: Name | None = None,
    lifetime: Duration | None = None,
) -> Steps[schemas.RegisteredToken]:
    """Register a token that opens one key. Unlike a JWT, such a token can be revoked alone."""
    body = {
        "token": check.optional_name("token", token),
        "user": check.optional_user(user),
        "lifetime": None if lifetime is None else check.whole_seconds("lifetime", lifetime),
    }
    return session.call("POST", key_path(key, "/tokens"), body)


def revoke_token(
    session: Session, key: str, token: str, *, reason: str | None = None
) -> Steps[schemas.Revoked]:
    """Revoke a registered token, and close the connections that use it."""
    body = {"token": check.name("token", token)}
    return session.call("DELETE", key_path(key, "/tokens", reason=reason), body)


def revoke_all_tokens(
    session: Session, key: str, *, reason: str | None = None
) -> Steps[schemas.Revoked]:
    """Revoke all registered tokens of a key, and close the connections that use them."""
    return session.call("DELETE", key_path(key, "/tokens", reason=reason))
