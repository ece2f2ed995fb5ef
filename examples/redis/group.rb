# This program receives every stored message with a consumer group, even after it was offline.
require "redis"

def create_group(r)
  r.xgroup(:create, "hello", "my-phone", "0", mkstream: true)
rescue Redis::CommandError => e
  raise unless e.message.include?("BUSYGROUP") # BUSYGROUP means that the group exists.
end

def consume(r)
  create_group(r)
  loop do
    pending = r.xreadgroup("my-phone", "app", "hello", "0")["hello"]
    pending.each do |id, fields|
      puts fields.values if fields # A deleted message has no fields.
      r.xack("hello", "my-phone", id)
    end
    # Wait for new messages. They become pending, so the next round handles them.
    r.xreadgroup("my-phone", "app", "hello", ">", block: 30_000) if pending.empty?
  end
end

# The library adds the time of BLOCK to the timeout.
r = Redis.new(port: 6969, timeout: 10, reconnect_attempts: 0)
loop do
  consume(r)
rescue Redis::BaseError => e
  warn e.message
  sleep 1
end
