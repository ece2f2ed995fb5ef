-- Removes the oldest messages of a key.
--
-- KEYS: as in record.lua, and V of versions.lua.
-- ARGV: now, since, the number of messages to keep (negative: no limit), the lowest stream ID to
--   keep.
-- Reply: the number of unexpired messages that were removed, or -1 if the key must stay whole.

load()
if not rec or not rec.exists then return 0 end
if rec.whole then return -1 end
dropExpired()
local before = call('XLEN', S)
call('XTRIM', S, 'MINID', '=', ARGV[4])
if tonumber(ARGV[3]) >= 0 then call('XTRIM', S, 'MAXLEN', '=', ARGV[3]) end
removed(KEYS[7])
save()
return before - call('XLEN', S)
