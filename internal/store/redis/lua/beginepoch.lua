-- Begins an epoch that is later than both the stored epoch and the given one.
--
-- KEYS: as in epoch.lua.
-- ARGV: the number of an epoch that the caller knows to have existed.
-- Reply: the number of the new epoch and the lower bound of its message IDs.

begin(math.max(number, tonumber(ARGV[1])) + 1)
return { number, floor }
