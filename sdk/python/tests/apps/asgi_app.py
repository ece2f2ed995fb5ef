"""An app for Uvicorn, whose answers never end by themselves."""

import asyncio
from collections.abc import AsyncIterator
from contextlib import asynccontextmanager

import crowd
from starlette.applications import Starlette
from starlette.background import BackgroundTask
from starlette.requests import Request
from starlette.responses import Response
from starlette.routing import Route

from gopush import AsyncGopush

gopush = AsyncGopush(timeout=60)


@asynccontextmanager
async def lifespan(app: Starlette) -> AsyncIterator[None]:
    async with gopush:
        yield


async def silent_model() -> AsyncIterator[str]:
    yield "word"
    await asyncio.Future()


async def serve(request: Request) -> Response:
    action, key = request.path_params["action"], request.path_params["key"]
    if action == "push":
        return Response((await gopush.push(key, key))["key"])
    if action == "crowd":
        return Response(await crowd.in_tasks(gopush, key))
    writer = await gopush.create_stream(key)
    if action == "background":
        return Response(key, background=BackgroundTask(writer.write_all, silent_model()))
    asyncio.create_task(writer.write_all(silent_model()))  # noqa: RUF006
    return Response(key)


app = Starlette(routes=[Route("/{action}/{key}", serve)], lifespan=lifespan)
