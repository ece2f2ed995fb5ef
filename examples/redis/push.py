# This program pushes a stored and an unstored message.
import redis

r = redis.Redis(port=6970)
r.xadd("hello", {"msg": "stored"})
r.publish("hello", "live")
