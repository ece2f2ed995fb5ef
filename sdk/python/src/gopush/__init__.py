"""The client of the push server gopush for backends. See docs/reference/python.md."""

from ._async_client import AsyncGopush
from ._async_writer import AsyncStreamWriter
from ._calls.pushes import BatchMessage, Pushed, Scheduled
from ._calls.streams import StreamPage
from ._client import Gopush
from ._errors import BatchError, GopushError, WebhookError
from ._producer import StreamEnd
from ._webhook import verify_webhook
from ._writer import StreamWriter
from .schemas import Event

__all__ = [
    "AsyncGopush",
    "AsyncStreamWriter",
    "BatchError",
    "BatchMessage",
    "Event",
    "Gopush",
    "GopushError",
    "Pushed",
    "Scheduled",
    "StreamEnd",
    "StreamPage",
    "StreamWriter",
    "WebhookError",
    "verify_webhook",
]
