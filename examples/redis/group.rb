# This program receives every stored message with a consumer group, even after it was offline.
require "redis"

r = Redis.new(port: 6969, timeout: 60)
begin
  r.xgroup(:create, "hello", "my-phone", "0", mkstream: true)
rescue Redis::CommandError
  # BUSYGROUP: it exists
end
loop do
  pending = r.xreadgroup("my-phone", "app", "hello", "0")["hello"]
  pending.each do |id, fields|
    puts fields["msg"] if fields # A deleted message has no fields.
    r.xack("hello", "my-phone", id)
  end
  # Wait for new messages. They become pending, so the next round handles them.
  r.xreadgroup("my-phone", "app", "hello", ">", block: 30_000) if pending.empty?
end
