# This program receives every stored message with a consumer group, even after it was offline.
import redis

r = redis.Redis(port=6969, decode_responses=True)
try:
    r.xgroup_create("hello", "my-phone", "0", mkstream=True)
except redis.ResponseError:
    pass  # BUSYGROUP: it exists
while True:
    [(_, pending)] = r.xreadgroup("my-phone", "app", {"hello": "0"})
    for id, fields in pending:
        if fields:  # A deleted message has no fields.
            print(fields["msg"])
        r.xack("hello", "my-phone", id)
    if not pending:
        # Wait for new messages. They become pending, so the next round handles them.
        r.xreadgroup("my-phone", "app", {"hello": ">"}, block=30_000)
