-- Summarizes the pending entries of a group.
--
-- KEYS: as in record.lua.
-- ARGV: now, since, group.
-- Reply: OK and the summary reply of XPENDING. On failure, the status is NOKEY or NOGROUP (see
--   group.lua).

local _, missing = need()
if missing then return missing end
return { 'OK', call('XPENDING', S, name) }
