-- Stores items, unless the stored item has a higher version.
--
-- KEYS, ARGV: as for eachSet in items.lua. Items with the same name are adjacent.
-- Reply: '' for each set.

return eachSet(function(names, stored, at)
  local fields = {}
  for i, name in ipairs(names) do
    local old, new = stored[i], ARGV[at + i]
    if name == fields[#fields - 1] then old = fields[#fields] end
    if not exists(old) or version(old) <= version(new) then
      -- Redis handles a name that is repeated in a command in order, so the last item wins.
      fields[#fields + 1] = name
      fields[#fields + 1] = new
    end
  end
  store(fields)
end)
