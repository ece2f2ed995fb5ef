-- Removes a lease.
--
-- KEYS: as in leases.lua.
-- ARGV: the process ID.
-- Reply: 1 if the lease existed, otherwise 0.

return call('HDEL', L, ARGV[1])
