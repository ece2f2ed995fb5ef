"""mypy checks this app. It reports an ignore comment whose line has no such error."""

from datetime import timedelta

from gopush import AsyncGopush, Gopush, StreamEnd, verify_webhook


def notify(gopush: Gopush) -> str:
    gopush.push("a", 1, expires=60)  # type: ignore[call-arg]
    gopush.push("a", 1, expire="60")  # type: ignore[arg-type]
    gopush.push_batch([{"key": "a"}])  # type: ignore[typeddict-item]
    for message in gopush.iter_messages("a"):
        print(message["id"] + 1)  # type: ignore[operator]
    return gopush.push("a", 1, expire=timedelta(hours=1))["id"]


async def answer(gopush: AsyncGopush) -> StreamEnd:
    gopush.push("a", 1)  # type: ignore[unused-coroutine]
    writer = await gopush.create_stream("a", type="text")
    return await writer.write_all([message["id"] async for message in gopush.iter_inbox("a", 42)])


def who_is_online(body: bytes, headers: dict[str, str]) -> list[str]:
    events = verify_webhook(body, headers, "whsec_")
    return [event["user"] for event in events if event["type"] == "user.online"]
