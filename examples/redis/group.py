# This program receives every stored message with a consumer group, even after it was offline.
import sys
import time

import redis

# The timeout is longer than BLOCK, so it ends only a connection that has been lost.
r = redis.Redis(port=6969, socket_timeout=40)


def consume() -> None:
    try:
        r.xgroup_create("hello", "my-phone", "0", mkstream=True)
    except redis.ResponseError as error:
        if "BUSYGROUP" not in str(error):  # BUSYGROUP means that the group exists.
            raise
    while True:
        [(_, pending)] = r.xreadgroup("my-phone", "app", {"hello": "0"})
        for id, fields in pending:
            for value in fields.values():  # A deleted message has no fields.
                print(value.decode(errors="replace"))
            r.xack("hello", "my-phone", id)
        if not pending:
            # Wait for new messages. They become pending, so the next round handles them.
            r.xreadgroup("my-phone", "app", {"hello": ">"}, block=30_000)


while True:
    try:
        consume()
    except redis.RedisError as error:
        print(error, file=sys.stderr)
        time.sleep(1)
