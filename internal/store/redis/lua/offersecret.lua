-- Stores the cluster's secret, unless the stored secret sorts before it.
--
-- KEYS: as in leases.lua.
-- ARGV: the secret.
-- Reply: 1.

-- sortsBefore compares bytes. The operator < would follow the locale of the server.
local function sortsBefore(a, b)
  for i = 1, math.min(#a, #b) do
    if a:byte(i) ~= b:byte(i) then return a:byte(i) < b:byte(i) end
  end
  return #a < #b
end

local stored = redis.call('GET', KEYS[2])
if not stored or stored == '' or sortsBefore(ARGV[1], stored) then redis.call('SET', KEYS[2], ARGV[1]) end
return 1
