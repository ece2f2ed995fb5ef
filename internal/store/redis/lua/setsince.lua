-- Makes the format entry describe data that was copied from another store.
--
-- KEYS: the format entry; see setformat.lua.
-- ARGV: the message ID from which the history of all keys is known, and the time at which the last
--   digest of an idempotency key expires (0: there is none); see digests.go.
-- Reply: 1.

redis.call('HSET', KEYS[1], 'created', ARGV[1], 'digests', ARGV[2])
redis.call('HDEL', KEYS[1], 'evicted')
return 1
