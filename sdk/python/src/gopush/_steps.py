"""The form in which each call is written once for both clients.

A call is a generator that does no I/O. It yields each request and each wait as a step. A transport
performs the step, and resumes the generator with the response, or throws the network's error into
the generator.
"""

from collections.abc import Callable, Generator
from dataclasses import dataclass
from typing import Any, Literal, TypeVar

import httpx2

T = TypeVar("T")


@dataclass(frozen=True)
class Wait:
    """Waits for a time, or without a limit if seconds is None. Only stream writers use until."""

    seconds: float | None
    until: Callable[[], bool] = lambda: False


# Only pushes of the same kind share a request.
Kind = Literal["stored", "unstored", "alone"]


@dataclass(slots=True, eq=False)
class Share:
    """Makes the first attempt of a push or a batch, and results in the outcome of each item.

    Unless the kind is "alone", there is one item, which may share a request with other calls.
    """

    kind: Kind
    items: list[Any]
    attempt: Callable[[list[Any]], "Steps[list[Any]]"]


Steps = Generator[httpx2.Request | Wait | Share, Any, T]

# A function of this type takes a cursor, which is None for the first page. It returns the page's
# items and the next cursor, which is None after the last page.
Pages = Callable[[str | None], Steps[tuple[list[T], str | None]]]


def paginate(member: str, read_page: Callable[[str | None], Steps[Any]]) -> Pages[Any]:
    """Adapt a call whose result has its items in the given member, and its cursor in next."""

    def read(cursor: str | None) -> Steps[tuple[list[Any], str | None]]:
        page = yield from read_page(cursor)
        return page[member], page.get("next")

    return read
