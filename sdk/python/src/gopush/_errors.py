"""The package's errors, and the rules for repeating a request after them.

Job queues pass errors between processes. Pickle keeps all attributes. By default, Celery keeps only
the args of an error, which are its code and its message, and calls the class with them.
"""

from functools import cached_property
from typing import Literal, overload

from .schemas import BatchResult


class GopushError(Exception):
    """A request has failed.

    Attributes:
        code: A code of the HTTP API, "unreachable", "bad_response" or "incomplete". The code
            "unknown" means that the request may or may not have been applied.
        status: The HTTP status. It is None without a response, and if one message was refused.
        retry_after: The seconds that the node has asked to wait before the next attempt.
    """

    def __init__(
        self, code: str, message: str, status: int | None = None, retry_after: float | None = None
    ) -> None:
        super().__init__(code, message)
        self.code = code
        self.message = message
        self.status = status
        self.retry_after = retry_after

    def __str__(self) -> str:
        return f"{self.code}: {self.message}"


class BatchError(GopushError):
    """Messages of a batch have failed. The code is that of the first failure.

    Attributes:
        results: The result or the error of each message, in order.
    """

    @overload
    def __init__(self, results: list[BatchResult | GopushError]) -> None: ...

    @overload
    def __init__(self, code: str, message: str, /) -> None: ...

    def __init__(self, results: list[BatchResult | GopushError] | str, message: str = "") -> None:
        if isinstance(results, str):  # The error is being restored from its args.
            super().__init__(results, message)
            return
        errors = [result for result in results if isinstance(result, GopushError)]
        message = f"{len(errors)} of {len(results)} messages have failed: {errors[0].message}"
        super().__init__(errors[0].code, message, errors[0].status)
        self.results = results

    @cached_property
    def results(self) -> list[BatchResult | GopushError]:
        # Only a restored error gets here. An empty list would say that no message has failed.
        raise AttributeError("the job queue has dropped the results; read them inside the task")


class WebhookError(Exception):
    """A webhook cannot be trusted. Answer it with the status 400."""

    def __init__(
        self,
        code: Literal["bad_headers", "bad_timestamp", "bad_signature", "bad_body"],
        message: str,
    ) -> None:
        super().__init__(code, message)
        self.code = code
        self.message = message

    def __str__(self) -> str:
        return self.message


def had_no_effect(error: GopushError) -> bool:
    """Report whether a request that must not be applied twice may be repeated."""
    return error.code in ("unreachable", "unavailable", "busy", "no_node")


def is_temporary(error: GopushError) -> bool:
    """Report whether another attempt of the same request may succeed."""
    return error.code == "unknown" or had_no_effect(error)


def combine(earlier: GopushError | None, later: GopushError) -> GopushError:
    """Return the error to report after two attempts of one request.

    If the earlier attempt may have been applied, only a refusal of the request's content proves
    that nothing was done.
    """
    was_not_examined = later.code.startswith(("skipped", "bad_response", "api_key_"))
    proves_nothing = is_temporary(later) or was_not_examined
    if earlier and earlier.code == "unknown" and proves_nothing:
        return earlier
    return later
