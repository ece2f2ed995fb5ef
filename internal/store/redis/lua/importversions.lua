-- Stores the series of a part of a key, after import.lua has stored its messages.
--
-- KEYS: as in record.lua, and V of versions.lua.
-- ARGV: now, since, the ID of the newest version, that of the last adopted one, and members of V.
-- Reply: 1.

load()
for i = 5, #ARGV do call('ZADD', KEYS[7], '0', ARGV[i]) end
openVersions(KEYS[7]).finishImport(ARGV[3], ARGV[4])
return 1
