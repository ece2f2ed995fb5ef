-- Deletes items, unless the stored item has a higher version.
--
-- KEYS, ARGV: as for eachSet in items.lua.
-- Reply: '' for each set.

return eachSet(function(names, stored, at)
  local deleted = {}
  for i, name in ipairs(names) do
    if not exists(stored[i]) or version(stored[i]) <= version(ARGV[at + i]) then deleted[#deleted + 1] = name end
  end
  remove(deleted)
end)
