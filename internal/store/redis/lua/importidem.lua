-- Stores an idempotency key as append.lua does, unless it is stored already.
--
-- KEYS: the Redis key of the idempotency key.
-- ARGV: its value, and its TTL in ms.
-- Reply: 1.

redis.call('SET', KEYS[1], ARGV[1], 'PX', ARGV[2], 'NX')
return 1
