# This program subscribes to new messages.
import redis

p = redis.Redis(port=6969, decode_responses=True).pubsub(ignore_subscribe_messages=True)
p.subscribe("hello")
for m in p.listen():
    print(m["channel"], m["data"])
