"""The export of a user, which is the only response that is read while it arrives."""

import json
import ssl
from collections.abc import AsyncGenerator, Generator, Iterator
from contextlib import contextmanager

import httpx2

from ._check import Name
from ._errors import GopushError
from ._session import WRONG_URL, Request, Session, user_path
from ._steps import Steps
from ._transport import AsyncTransport, Transport
from .schemas import ExportLine

_CUT_OFF = "the response was cut off, so repeat the export"


def read_export(
    session: Session, transport: Transport, user: Name
) -> Generator[ExportLine, None, None]:
    with _parsing() as parser, transport.stream(_request(session, user)) as response:
        for chunk in response.iter_bytes():
            yield from parser.feed(chunk)


async def read_export_async(
    session: Session, transport: AsyncTransport, user: Name
) -> AsyncGenerator[ExportLine, None]:
    with _parsing() as parser:
        async with transport.stream(_request(session, user)) as response:
            async for chunk in response.aiter_bytes():
                for line in parser.feed(chunk):
                    yield line


def _request(session: Session, user: Name) -> Steps[httpx2.Response]:
    return session.send(Request("GET", user_path(user, "/export")))


class _Parser:
    """Splits only at line feeds. The iter_lines of httpx2 would also split a text at U+0085."""

    def __init__(self) -> None:
        self.has_ended = False
        self._rest = b""

    def feed(self, chunk: bytes) -> Iterator[ExportLine]:
        *texts, self._rest = (self._rest + chunk).split(b"\n")
        for text in texts:
            try:
                line = json.loads(text)
                self.has_ended = line["type"] == "end"
            except (ValueError, LookupError, TypeError):
                message = f"the response is not the export of a node; {WRONG_URL}"
                raise GopushError("bad_response", message) from None
            yield line


@contextmanager
def _parsing() -> Iterator[_Parser]:
    """Raise an error unless the last line arrives, because a proxy may hide a broken response."""
    parser = _Parser()
    try:
        yield parser
    except (httpx2.RequestError, ssl.SSLError) as cause:
        raise GopushError("unavailable", _CUT_OFF) from cause
    if not parser.has_ended:
        raise GopushError("unavailable", _CUT_OFF)
