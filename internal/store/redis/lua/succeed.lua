-- Removes the entry of a node that has stopped from the hash of confirm.lua, provided that no other
-- node has run since; see laststop.go.
--
-- KEYS: that hash, and the hash of the message ID limits.
-- ARGV: the node, and the highest ID limit that it knew, with 19 digits.
-- Reply: 1 if the entry was removed, otherwise 0.

if redis.call('HLEN', KEYS[1]) ~= 1 then return 0 end
-- Every node raises its limit before it stores a message.
for _, limit in ipairs(redis.call('HVALS', KEYS[2])) do
  if limit > ARGV[2] then return 0 end
end
return redis.call('HDEL', KEYS[1], ARGV[1])
