"""The state of users, and the end of their access."""

from collections.abc import Iterable

from .. import _check as check
from .. import schemas
from .._check import Name
from .._errors import GopushError
from .._session import Session, user_path
from .._steps import Pages, Steps

_INCOMPLETE = "\n"  # This cursor follows the last page of an incomplete list, and is no key.


def user(session: Session, user: Name) -> Steps[schemas.UserDetails]:
    """Return whether a user is online, and the user's connections."""
    return session.call("GET", user_path(user))


def users_online(session: Session, users: Iterable[Name]) -> Steps[schemas.UserStatuses]:
    """Return which of up to 10,000 users are online, and when the others were last seen."""
    names = [check.user(each) for each in check.items("users", users, most=10_000)]
    return session.call("POST", "/v1/users/online", {"users": names})


def disconnect_user(
    session: Session,
    user: Name,
    *,
    client: str | None = None,
    code: int | None = None,
    text: str | None = None,
    reason: str | None = None,
) -> Steps[schemas.Closed]:
    """Close the connections of a user, or only that of one client. The tokens stay valid."""
    client = check.optional_name("client", client)
    path = user_path(user, "/connections", client=client, code=code, text=text, reason=reason)
    return session.call("DELETE", path)


def revoke_user(
    session: Session, user: Name, *, reason: str | None = None
) -> Steps[schemas.Closed]:
    """Revoke all tokens that a user has got so far, and close the user's connections.

    Repeat the call later if the result has the member missing.
    """
    return session.call("DELETE", user_path(user, "/tokens", reason=reason))


def erase_user(session: Session, user: Name, *, reason: str | None = None) -> Steps[schemas.Erased]:
    """Ban a user and erase the user's data. Repeat it if the result has the member missing."""
    return session.call("DELETE", user_path(user, reason=reason))


def user_keys(
    session: Session, user: Name, *, prefix: str = "", after: str | None = None, limit: int = 100
) -> Steps[schemas.UserKeyPage]:
    """Return a page of the keys that belong to a user and have data, in byte order."""
    path = user_path(user, "/keys", prefix=prefix or None, after=after, limit=check.limit(limit))
    return session.call("GET", path)


def iter_user_keys(session: Session, user: Name, *, prefix: str = "") -> Pages[str]:
    """Iterate over the keys of a user, and then raise a GopushError if old keys may be missing."""
    is_incomplete = False

    def read(after: str | None) -> Steps[tuple[list[str], str | None]]:
        nonlocal is_incomplete
        if after == _INCOMPLETE:
            message = "the index of keys is being rebuilt, so old keys may be missing; try later"
            raise GopushError("incomplete", message)
        page = yield from user_keys(session, user, prefix=prefix, after=after)
        is_incomplete |= page.get("incomplete", False)
        return page["keys"], page.get("next") or (_INCOMPLETE if is_incomplete else None)

    return read
