-- Reads the backlogs of one or more keys.
--
-- KEYS: the record and the stream of each key.
-- ARGV: now, since, and then for each key: a message ID (19 digits), the same ID as the exclusive
--   start of a stream range, the maximum number of entries, and the maximum bytes.
-- Reply: for each key, either { last message ID, since, the stream entries after the given ID } or
--   an error. The entries are omitted if they exceed a limit.

local KEYS, ARGV = KEYS, ARGV

-- entries returns the stream entries starting at from, or nil if they exceed a limit. Entries may
-- be large, so the first read is small, and the size of each further read depends on the entries
-- read so far.
local function entries(from, limit, maxBytes)
  local count, total = 4, 0
  local page = call('XRANGE', S, from, '+', 'COUNT', '4')
  local found, n = page, 0
  while true do
    local size = #page
    for i = 1, size do
      n, total = n + 1, total + bytes(page[i])
      if n > limit or total > maxBytes then return nil end
      found[n] = page[i]
    end
    if size < count then return found end
    count = math.min(4 * count, limit - n + 1, math.floor((maxBytes - total) * n / (total + 1)) + 1)
    page = call('XRANGE', S, '(' .. found[n][1], '+', 'COUNT', count)
  end
end

-- backlog returns the reply for the current key, whose arguments begin at ARGV[a].
local function backlog(a)
  load()
  if not rec then return { ZERO, began(), {} } end
  if rec.last <= ARGV[a] then return { rec.last, rec.since, {} } end
  return { rec.last, rec.since, entries(ARGV[a + 1], tonumber(ARGV[a + 2]), tonumber(ARGV[a + 3])) }
end

local replies = {}
for k = 1, #KEYS / 2 do
  R, S, rec = KEYS[2 * k - 1], KEYS[2 * k], nil
  local ok, reply = pcall(backlog, 4 * k - 1)
  if not ok and type(reply) ~= 'table' then reply = { err = 'ERR ' .. reply } end
  replies[k] = reply
end
return replies
