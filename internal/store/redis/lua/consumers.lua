-- Lists the consumers of a group.
--
-- KEYS: as in record.lua.
-- ARGV: now, since, group.
-- Reply: OK followed by { name, number of pending entries, time last seen } for each consumer. On
--   failure, the status is NOKEY or NOGROUP (see group.lua).

local _, missing = need()
if missing then return missing end
local found = { 'OK' }
for _, c in ipairs(call('XINFO', 'CONSUMERS', S, name)) do
  found[#found + 1] = { c[2], c[4], call('HGET', C, seenField(c[2])) or '0' }
end
return found
