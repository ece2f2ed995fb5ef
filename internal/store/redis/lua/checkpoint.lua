-- Raises a node's checkpoint (see witness.go). A checkpoint that is lower than expected proves a
-- loss, so the script leaves it for the node to find.
--
-- KEYS: the checkpoint.
-- ARGV: the lowest expected value and the new value, with 19 digits each, and the TTL in ms.
-- Reply: 1 if the checkpoint was raised, otherwise 0.

local stored = redis.call('GET', KEYS[1]) or '0000000000000000000'
if stored < ARGV[1] or stored > ARGV[2] then return 0 end
redis.call('SET', KEYS[1], ARGV[2], 'PX', ARGV[3])
return 1
