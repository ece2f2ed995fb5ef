-- Creates a consumer in a group.
--
-- KEYS: as in record.lua.
-- ARGV: now, since, group, consumer, the maximum number of consumers (0: no limit).
-- Reply: OK followed by 1 if the consumer is new, or 0 if it existed. On failure, the status is
--   NOKEY, NOGROUP or FULL (see group.lua).

local g, missing = need()
if missing then return missing end
if call('HEXISTS', C, seenField(ARGV[4])) == 1 then return { 'OK', 0 } end
if not room(g, ARGV[4], tonumber(ARGV[5])) then return { 'FULL' } end
see(g, ARGV[4])
put(g)
use()
return { 'OK', 1 }
