"""Tasks for Celery, whose queue and results are files. As a program, it calls the tasks."""

import asyncio
import os
import sys

import crowd
from celery import Celery

from gopush import AsyncGopush, BatchError, Gopush

app = Celery("celery_app", broker="filesystem://", backend=f"file://{os.getcwd()}")
app.conf.broker_transport_options = {"data_folder_in": "queue", "data_folder_out": "queue"}
app.conf.worker_enable_remote_control = False
gopush, async_gopush = Gopush(timeout=60), AsyncGopush(timeout=60)
gopush.push("started", 1)


@app.task
def push(key: str) -> None:
    gopush.push(key, "blocking")
    asyncio.run(async_gopush.push(key, "async"))


@app.task
def push_in_crowds(key: str) -> None:
    crowd.in_threads(gopush, f"{key}-threads")
    asyncio.run(crowd.in_tasks(async_gopush, f"{key}-tasks"))


@app.task
def push_batch(keys: list[str]) -> None:
    gopush.push_batch([{"key": key, "data": 1} for key in keys])


if __name__ == "__main__":
    pushes = [push.delay(key) for key in sys.argv[1:]]
    pushes.append(push_in_crowds.delay(sys.argv[1]))
    batch = push_batch.delay(["news", "inbox:ownerless"])
    print("queued", flush=True)
    sys.stdin.read()  # The worker must have ended, or a file might be read while it is written.
    for result in pushes:
        result.get(60)
    error = batch.get(60, propagate=False)
    assert isinstance(error, BatchError), repr(error)
    assert error.code == "bad_key"
