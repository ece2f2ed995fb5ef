-- Deletes a consumer and its pending entries from a group.
--
-- KEYS: as in record.lua.
-- ARGV: now, since, group, consumer.
-- Reply: OK and the number of pending entries that the consumer had. On failure, the status is
--   NOKEY or NOGROUP (see group.lua).

local g, missing = need()
if missing then return missing end
if call('HDEL', C, seenField(ARGV[4])) == 0 then return { 'OK', 0 } end
g.consumers = g.consumers - 1
put(g)
return { 'OK', call('XGROUP', 'DELCONSUMER', S, name, ARGV[4]) }
