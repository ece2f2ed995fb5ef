-- Reads the first unexpired messages of a range, within strict limits.
--
-- KEYS: the stream.
-- ARGV: now, the stream ID to start at, the stream ID to end at, 1 for newest first, the maximum
--   number of messages, the maximum bytes, and the bytes to count for each message in addition to
--   its payload and its metadata.
-- Reply: 1 if the range has no further messages, otherwise 0, followed by the entries.

local now, from, to = tonumber(ARGV[1]), ARGV[2], ARGV[3]
local command = ARGV[4] == '1' and 'XREVRANGE' or 'XRANGE'
local limit, room, overhead = tonumber(ARGV[5]), tonumber(ARGV[6]), tonumber(ARGV[7])

-- The pages start small and grow, so that little reading is wasted if the messages are large. The
-- number of pages is limited, so that a long run of expired messages does not block Redis.
local found, step = { 0 }, 2
for _ = 1, 12 do
  local page = redis.call(command, KEYS[1], from, to, 'COUNT', step)
  for _, e in ipairs(page) do
    local fields, expires, size = e[2], 0, overhead + (e[2][12] or 0)
    for i = 1, #fields, 2 do
      local name = fields[i]
      if name == 'x' then expires = tonumber(fields[i + 1]) elseif name == 'v' then size = size + #fields[i + 1] end
    end
    if expires > now then
      room = room - size
      if room < 0 or #found > limit then return found end
      found[#found + 1] = e
    end
  end
  if #page < step then
    found[1] = 1
    return found
  end
  from, step = '(' .. page[step][1], math.min(8 * step, 64, limit - #found + 2)
end
return found
