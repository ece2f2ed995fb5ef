-- Deletes all messages and groups of a key.
--
-- KEYS: as in record.lua, and V of versions.lua.
-- ARGV: now, since.
-- Reply: 1 if the key existed, otherwise 0.

load()
if not rec or not rec.exists then return 0 end
deleteKey()
removed(KEYS[7])
save()
return 1
