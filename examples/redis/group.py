# This program receives every stored message with a consumer group, even after it was offline.
import redis

r = redis.Redis(port=6969, decode_responses=True)
try:
    r.xgroup_create("hello", "my-phone", "0", mkstream=True)
except redis.ResponseError:
    pass  # BUSYGROUP: it exists
since = "0"
while True:
    for _, messages in r.xreadgroup("my-phone", "app", {"hello": since}, block=30_000):
        if not messages:
            since = ">"
        for id, fields in messages:
            print(fields["msg"])
            r.xack("hello", "my-phone", id)
