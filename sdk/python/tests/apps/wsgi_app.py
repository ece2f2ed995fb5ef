"""An app for Gunicorn, whose client is used before the workers are forked and patched."""

import threading
from collections.abc import Callable, Iterator

import crowd

from gopush import Gopush

gopush = Gopush(timeout=60)
gopush.push("started", 1)


def silent_model() -> Iterator[str]:
    yield "word"
    threading.Event().wait()


def app(request: dict[str, str], respond: Callable[..., object]) -> list[bytes]:
    _, action, key = request["PATH_INFO"].split("/")
    if action == "push":
        key = gopush.push(key, key)["key"]
    elif action == "crowd":
        crowd.in_threads(gopush, key)
    else:
        writer = gopush.create_stream(key)
        threading.Thread(target=writer.write_all, args=[silent_model()], daemon=True).start()
    respond("200 OK", [])
    return [key.encode()]
