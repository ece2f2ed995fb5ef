-- Deletes a group and its consumers.
--
-- KEYS: as in record.lua.
-- ARGV: now, since, group.
-- Reply: OK followed by 1 if the group existed, or 0 if it did not. The status is NOKEY if the key
--   does not exist.

local g, missing = need()
if not g then return missing[1] == 'NOGROUP' and { 'OK', 0 } or missing end
for _, c in ipairs(call('XINFO', 'CONSUMERS', S, name)) do
  call('HDEL', C, seenField(c[2]))
end
call('XGROUP', 'DESTROY', S, name)
call('HDEL', G, name)
rec.groups = rec.groups - 1
save()
return { 'OK', 1 }
