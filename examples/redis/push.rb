# This program pushes a stored and an unstored message.
require "redis"

r = Redis.new(port: 6970)
r.xadd("hello", { msg: "stored" })
r.publish("hello", "live")
