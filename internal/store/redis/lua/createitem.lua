-- Stores an item if it is absent.
--
-- KEYS, ARGV: as for eachSet in items.lua, with one item.
-- Reply: an array with the item that existed, or with '' if the item was created.

return eachSet(function(names, stored, at)
  if exists(stored[1]) then return stored[1] end
  store({ names[1], ARGV[at + 1] })
end)
