-- Creates a consumer group.
--
-- KEYS: as in record.lua.
-- ARGV: now, since, group, the group's position as a message ID ('': the key's last ID), 1 to
--   create the key if it does not exist, and the maximum number of groups (0: no limit).
-- Reply: OK, NOKEY, EXISTS or FULL, as described in group.lua.

load()
if (not rec or not rec.exists) and ARGV[5] ~= '1' then return { 'NOKEY' } end
if not rec then make() end
if group() then return { 'EXISTS' } end
local most = tonumber(ARGV[6])
if most > 0 and rec.groups >= most then return { 'FULL' } end
local g = { last = ARGV[4] ~= '' and ARGV[4] or rec.last, read = -1, consumers = 0 }
call('XGROUP', 'CREATE', S, name, id(g.last), 'MKSTREAM')
put(g)
rec.exists, rec.used, rec.groups = true, now, rec.groups + 1
-- From now on, the stream must be kept as long as the groups, so save must set new TTLs.
rec.sd, rec.rd = 0, 0
save()
return { 'OK' }
