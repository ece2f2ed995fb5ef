-- Makes a dummy write for a following WAIT. As a script, it runs even if Redis is out of memory.
--
-- KEYS: a Redis key that is never read.
-- ARGV: the TTL of that Redis key in ms.
-- Reply: OK.

return redis.call('SET', KEYS[1], '', 'PX', ARGV[1])
