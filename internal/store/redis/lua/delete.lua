-- Deletes messages of a key.
--
-- KEYS: as in record.lua, and V of versions.lua.
-- ARGV: now, since, and then the stream IDs to delete. Without IDs, the script deletes all messages
--   and groups of the key.
-- Reply: the number of unexpired messages that were deleted, or -1 if the key must stay whole.

load()
if not rec or not rec.exists then return 0 end
if rec.whole and #ARGV > 2 then return -1 end
dropExpired()
local n = 0
if #ARGV == 2 then
  n = call('XLEN', S)
  deleteKey()
end
for i = 3, #ARGV do n = n + call('XDEL', S, ARGV[i]) end
removed(KEYS[7])
save()
return n
