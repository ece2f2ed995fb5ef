-- Implements store.Versions.DeleteVersions.
--
-- KEYS: as in record.lua, and V of versions.lua.
-- ARGV: now, since, 1 if the IDs of replaced versions count, and message IDs.
-- Reply: the ID and the first ID of each deleted message, or { -1 } if the key must stay whole.

load()
if not rec or not rec.exists then return {} end
if rec.whole then return { -1 } end
dropExpired()
local ids = {}
for i = 4, #ARGV do ids[i - 3] = ARGV[i] end
local deleted = openVersions(KEYS[7]).delete(ids, ARGV[3] == '1')
removed(KEYS[7])
save()
return deleted
