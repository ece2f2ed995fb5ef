-- Reads a store.HeadPage.
--
-- KEYS: as in record.lua.
-- ARGV: now, since, the message ID "after", the stream ID to start at, the minimum number of
--   messages, and the maximum number.
-- Reply: the reply of info.lua, the message ID above which the page is complete, and the heads as
--   store.ParseHeads expects them. An ID in a head has 6 bytes of milliseconds and 2 of sequence.

-- Redis copies each payload into Lua. So a page ends after this many bytes, and other clients of
-- Redis do not wait long.
local ENOUGH = 4 * 1024 * 1024
local after, from, least, limit = ARGV[3], ARGV[4], ARGV[5] + 0, ARGV[6] + 0
local byte, sub, pack = string.byte, string.sub, struct.pack

-- headMeta takes the name of the field that holds a message.Meta. It returns the parts that a head
-- needs: the sender's user (kind 1), the name (10) and the first ID (11).
local function headMeta(meta)
  local kept, start = '', 2
  while start <= #meta do
    local kind, at, size, factor = byte(meta, start), start, 0, 1
    if kind == 5 then break end -- The tags come last.
    repeat
      at = at + 1
      size, factor = size + byte(meta, at) % 128 * factor, factor * 128
    until byte(meta, at) < 128
    if kind == 1 or kind == 10 or kind == 11 then kept = kept .. sub(meta, start, at + size) end
    start = at + size + 1
  end
  return kept
end

local heads, total = {}, 0

-- scan adds heads until there are "count", and reports whether it has reached the stream ID "to".
local function scan(to, count)
  while #heads < count and total < ENOUGH do
    -- The steps begin small, and stay small if the messages are large.
    local fitting = math.floor((ENOUGH - total) * #heads / (total + 1))
    local step = math.min(count - #heads, fitting + 4, 64)
    local page = call('XREVRANGE', S, from, to, 'COUNT', step)
    -- This loop takes the fields by their positions, because it runs for every message.
    local done = #heads
    for i = 1, #page do
      local entry, fields = page[i][1], page[i][2]
      local dash = byte(entry, 14) == 45 and 14 or entry:find('-', 1, true)
      local size, meta = #fields[10], ''
      if fields[11] then size, meta = size + fields[12], headMeta(fields[11]) end
      heads[done + i] = pack('>I6I2I8I4I2c0', sub(entry, 1, dash - 1), sub(entry, dash + 1), fields[4], size, #meta, meta)
      total = total + size
    end
    if #page > 0 then from = '(' .. page[#page][1] end
    if #page < step then return true end
  end
  return false
end

load()
if not rec then return { { began() }, 0, '' } end
local first = call('XRANGE', S, '-', '+', 'COUNT', 1)[1]
local info = {
  rec.last, rec.added, rec.since, rec.whole and 2 or rec.exists and 1 or 0, call('XLEN', S),
  first and mid(first[1]) or 0,
}
if rec.whole or not first then return { info, 0, '' } end

local isComplete = rec.last <= after or scan('(' .. id(after), limit)
if isComplete and #heads < least then
  isComplete, after = scan('-', math.min(least, limit)), 0
end
-- The caller replaces -1 by the ID below the last head.
return { info, isComplete and after or -1, table.concat(heads) }
