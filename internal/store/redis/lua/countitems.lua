-- Counts the unexpired items of a set.
--
-- KEYS, ARGV: as in items.lua.
-- Reply: the number of items.

-- The Redis user may not run ZCOUNT, so a binary search finds the first item that has not expired.
local all = call('ZCARD', X)
local low, high = 0, all
while low < high do
  local middle = math.floor((low + high) / 2)
  if call('ZRANGE', X, middle, middle, 'WITHSCORES')[2] + 0 > now then high = middle else low = middle + 1 end
end
return all - low
