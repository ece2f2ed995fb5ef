-- Reads a page of the items of a set, including expired ones.
--
-- KEYS: as in items.lua.
-- ARGV: now, the start and the end of the range as ZRANGE BYLEX expects them, and the page size.
-- Reply: the names, and their items. An item is nil if Redis has evicted H.

local names = call('ZRANGE', N, ARGV[2], ARGV[3], 'BYLEX', 'LIMIT', 0, ARGV[4])
return { names, #names > 0 and call('HMGET', H, unpack(names)) or {} }
