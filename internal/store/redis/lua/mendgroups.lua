-- Repairs the groups of a key after Redis has evicted the stream or G, so that the stream has
-- exactly the groups listed in G. A recreated group has no pending entries. Consumers are
-- registered again when they are next used.
--
-- KEYS: as in record.lua.
-- ARGV: now, since.
-- Reply: the number of groups.

load()
if not rec or not rec.exists then return 0 end
local there = {}
if call('EXISTS', S) == 1 then
  for _, g in ipairs(call('XINFO', 'GROUPS', S)) do
    if call('HEXISTS', G, g[2]) == 1 then there[g[2]] = true else call('XGROUP', 'DESTROY', S, g[2]) end
  end
end
call('DEL', C)
rec.groups = 0
for _, group in ipairs(call('HKEYS', G)) do
  local last, read = call('HGET', G, group):match('^(%d+) (%-?%d+)')
  call('HSET', G, group, last .. ' ' .. read .. ' 0')
  if not there[group] then call('XGROUP', 'CREATE', S, group, id(last), 'MKSTREAM') end
  rec.groups = rec.groups + 1
end
rec.sd, rec.rd = 0, 0 -- Recreated Redis keys have no TTL, so save must set the TTLs again.
save()
return rec.groups
