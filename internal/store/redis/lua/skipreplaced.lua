-- Implements store.Versions.SkipReplaced.
--
-- KEYS: as in record.lua, and V of versions.lua.
-- ARGV: now, since, and message IDs.
-- Reply: one message ID for each.

local versions, reply = openVersions(KEYS[7]), {}
for i = 3, #ARGV do reply[i - 2] = versions.skip(ARGV[i]) end
return reply
