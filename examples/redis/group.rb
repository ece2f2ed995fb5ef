# This program receives every stored message with a consumer group, even after it was offline.
require "redis"

r = Redis.new(port: 6969, timeout: 60)
begin
  r.xgroup(:create, "hello", "my-phone", "0", mkstream: true)
rescue Redis::CommandError
  # BUSYGROUP: it exists
end
since = "0"
loop do
  (r.xreadgroup("my-phone", "app", "hello", since, block: 30_000)["hello"] || []).each do |id, fields|
    puts fields["msg"]
    r.xack("hello", "my-phone", id)
  end
  since = ">"
end
