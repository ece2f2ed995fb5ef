-- Reads the marks or the positions of a store.MarkQuery.
--
-- KEYS: as in items.lua, for one set.
-- ARGV: now, the prefix, the time "fresh" (empty if no item is plain), and the suffixes "only".
-- Reply: the number of items, the suffixes of the plain marks, and the name and the item of each
--   other unexpired item.

local SUFFIX = 9 -- store.MarkSuffixBytes
local STEP = 1000 -- The function unpack cannot return many more values.
local prefix, fresh, only = ARGV[2], tonumber(ARGV[3]), ARGV[4]

local function isPlain(item, expires)
  if not fresh or #item ~= 50 then return false end
  local state, needed = struct.unpack('>I8I8', item, 35)
  return state == 1 and (expires >= fresh or expires >= needed)
end

local names = call('ZRANGE', N, '[' .. prefix, '(' .. prefix .. '\255', 'BYLEX')
local reply, plain = { tostring(#names), '' }, {}
if only ~= '' then
  names, fresh = {}, nil
  for i = 1, #only, SUFFIX do names[#names + 1] = prefix .. sub(only, i, i + SUFFIX - 1) end
end
for done = 0, #names - 1, STEP do
  local items = call('HMGET', H, unpack(names, done + 1, math.min(done + STEP, #names)))
  for i, item in ipairs(items) do
    local expires = item and expiry(item) + 0 or 0
    if expires > now and isPlain(item, expires) then
      plain[#plain + 1] = sub(names[done + i], -SUFFIX)
    elseif expires > now then
      reply[#reply + 1] = names[done + i]
      reply[#reply + 1] = item
    end
  end
end
reply[2] = table.concat(plain)
return reply
