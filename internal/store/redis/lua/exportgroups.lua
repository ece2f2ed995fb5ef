-- Returns all consumer groups of a key, for a copy.
--
-- KEYS: as in record.lua.
-- ARGV: now, since. The group argument is ignored.
-- Reply: { name, position, number of messages read, consumers, pending entries } for each group. A
--   consumer is { name, time last seen }, and a pending entry is as in pendingrange.lua.

local found, inStream = {}, {}
local names = call('HKEYS', G)
-- Redis may have evicted the stream, and with it the consumers and the pending entries.
if #names > 0 and call('EXISTS', S) == 1 then
  for _, g in ipairs(call('XINFO', 'GROUPS', S)) do inStream[g[2]] = true end
end
for i = 1, #names do
  name = names[i]
  local g, consumers, entries = group(), {}, {}
  if inStream[name] then
    for n, c in ipairs(call('XINFO', 'CONSUMERS', S, name)) do
      consumers[n] = { c[2], call('HGET', C, seenField(c[2])) or '0' }
    end
    local from = '-'
    repeat
      local page, at = pending(from, '+', 64)
      for _, p in ipairs(page) do
        p[3] = at - p[3]
        entries[#entries + 1], from = p, '(' .. p[1]
      end
    until #page < 64
  end
  found[i] = { name, g.last, g.read, consumers, entries }
end
return found
