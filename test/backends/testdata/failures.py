"""Makes the calls that failures_test.go writes to the input, and prints the outcome of each.

The argument is "blocking" or "asyncio".
"""

import asyncio
import inspect
import json
import sys
from typing import Any

from gopush import AsyncGopush, BatchError, Gopush, GopushError


async def result_of(call: Any) -> Any:
    return await call if inspect.isawaitable(call) else call


async def write(client: Any, key: str, text: str) -> None:
    writer = await result_of(client.create_stream(key, type="text"))
    await result_of(writer.write(text))
    await result_of(writer.close())


async def outcome_of(client: Any, call: str, key: str, payloads: list[str]) -> str:
    calls: dict[str, Any] = {
        "push": lambda: client.push(key, payloads[0]),
        "unstored": lambda: client.push(key, payloads[0], expire=0),
        "batch": lambda: client.push_batch({"key": key, "data": data} for data in payloads),
        "delete": lambda: client.delete_all_messages(key),
        "append": lambda: client.append_to_stream(key, payloads[0]),
        "write": lambda: write(client, key, payloads[0]),
        "ban": lambda: client.revoke_user(key),
    }
    try:
        result = await result_of(calls[call]())
    except BatchError as error:
        codes = [each.code if isinstance(each, GopushError) else "ok" for each in error.results]
        return f"{error.code}: {' '.join(codes)}"
    except GopushError as error:
        return error.code
    if isinstance(result, dict) and "missing" in result:
        return f"missing {' '.join(result['missing'])}"
    return "ok"


async def main() -> None:
    client_class = {"blocking": Gopush, "asyncio": AsyncGopush}[sys.argv[1]]
    for c in json.load(sys.stdin):
        client = client_class(c["url"], api_key=c["apiKey"], retry_for=c["retryFor"])
        print(await outcome_of(client, c["call"], c["key"], c["payloads"]))


asyncio.run(main())
