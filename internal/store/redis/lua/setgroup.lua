-- Sets the position of a group.
--
-- KEYS: as in record.lua.
-- ARGV: now, since, group, the new position as a message ID ('': the key's last ID).
-- Reply: OK. On failure, the status is NOKEY or NOGROUP (see group.lua).

local g, missing = need()
if missing then return missing end
g.last, g.read = ARGV[4] ~= '' and ARGV[4] or rec.last, -1
call('XGROUP', 'SETID', S, name, id(g.last))
put(g)
use()
return { 'OK' }
