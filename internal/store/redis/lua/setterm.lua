-- Replaces the stored term (see term.go), unless another node has changed it. If the term has a
-- later loss than the stored one, the script begins an epoch whose message IDs are above that loss.
--
-- KEYS: as in epoch.lua, and then the hash that holds the term.
-- ARGV: the servers and the loss that the caller has read, followed by the new servers, loss, first
--   epoch after the loss, and cause. A loss is a message ID with 19 digits.
-- Reply: 1 if the term was replaced, otherwise 0.

local T, lost, epoch = KEYS[3], ARGV[4], ARGV[5]
local stored = call('HMGET', T, 'servers', 'lost')
if (stored[1] or '') ~= ARGV[1] or (stored[2] or '0000000000000000000') ~= ARGV[2] then return 0 end
if lost > ARGV[2] then
  setLimit(L, '', lost)
  begin(math.max(number + 1, tonumber(epoch)))
  call('HSET', T, 'lost', lost, 'epoch', string.format('%.0f', number), 'cause', ARGV[6])
  call('HDEL', T, 'declared')
end
call('HSET', T, 'servers', ARGV[3])
return 1
