-- Finds the current version of a message.
--
-- KEYS: as in record.lua, and V of versions.lua.
-- ARGV: now, since, a message ID (0: none), and the series to try if that message is missing.
-- Reply: an array with the stream entry, or an empty array.

return { openVersions(KEYS[7]).current(ARGV[3], ARGV[4]) or nil }
