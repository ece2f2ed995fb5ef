-- Raises the message ID limit of a node, unless the stored epoch is later than the node's epoch. If
-- the stored epoch is earlier, Redis has lost the node's epoch and may have lost owners too. The
-- script then begins a new epoch, whose message IDs are above this limit.
--
-- KEYS: as in epoch.lua.
-- ARGV: the node's epoch, the node, and the limit as 19 digits.
-- Reply: the number of the current epoch and the lower bound of its message IDs.

local epoch = tonumber(ARGV[1])
if not fenced then number = epoch end
if number > epoch then return { number, floor } end
setLimit(L, ARGV[2], ARGV[3])
if number < epoch then begin(epoch + 1) end
return { number, floor }
