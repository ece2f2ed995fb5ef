-- Begins or renews a lease.
--
-- KEYS: as in leases.lua.
-- ARGV: the process ID, the lifetime in ms, and the data.
-- Reply: 1.

local position = #leases > 0 and leases[#leases].position + 1 or 1
for _, lease in ipairs(leases) do
  if lease.id == ARGV[1] then position = lease.position end
end
call('HSET', L, ARGV[1], string.format('%.0f %.0f ', now + ARGV[2], position) .. ARGV[3])
return 1
