-- Reads items by their names. It is a script so that it can share a batch with other scripts.
--
-- KEYS: the hash H of items.lua.
-- ARGV: the names.
-- Reply: the item or nil for each name. Items may have expired.

return redis.call('HMGET', KEYS[1], unpack(ARGV))
