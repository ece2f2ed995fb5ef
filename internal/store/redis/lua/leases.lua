-- This file loads the leases of the nodes, and deletes those that have expired or are invalid.
--
-- KEYS: a hash of the leases by process ID, and the cluster's secret. Each value of the hash is
--   "EXPIRES POSITION DATA". EXPIRES is in ms by the clock of Redis. POSITION is higher for a lease
--   that began later. The hash has no TTL, so that the volatile eviction policies spare it.

local L, S = KEYS[1], KEYS[2]
local call = redis.call
local time = call('TIME')
local now = time[1] * 1000 + math.floor(time[2] / 1000)

-- leases holds the unexpired leases in the order in which they began.
local leases, all = {}, call('HGETALL', L)
for i = 1, #all, 2 do
  local expires, position, data = all[i + 1]:match('^(%d+) (%d+) (.*)$')
  if expires and tonumber(expires) > now then
    leases[#leases + 1] = { id = all[i], position = tonumber(position), data = data }
  else
    call('HDEL', L, all[i])
  end
end
table.sort(leases, function(a, b) return a.position < b.position end)
