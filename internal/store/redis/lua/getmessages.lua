-- Reads messages by their IDs, including expired ones.
--
-- KEYS: the stream.
-- ARGV: the stream IDs.
-- Reply: the entries that exist.

local found = {}
for _, id in ipairs(ARGV) do
  found[#found + 1] = redis.call('XRANGE', KEYS[1], id, id, 'COUNT', '1')[1]
end
return found
