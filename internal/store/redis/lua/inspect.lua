-- Describes the server that holds a Redis key.
--
-- KEYS: any Redis key.
-- ARGV: 1 if that Redis key is a checkpoint (see witness.go), otherwise 0.
-- Reply: the text of INFO ('' if the user may not run it), and the checkpoint (0 if there is none).

local ok, info = pcall(redis.call, 'INFO', 'server', 'persistence', 'stats', 'replication')
return { ok and info or '', ARGV[1] == '1' and redis.call('GET', KEYS[1]) or 0 }
