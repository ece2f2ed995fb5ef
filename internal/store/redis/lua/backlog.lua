-- KEYS: only the record and the stream.
-- ARGV: now, since, a message ID (19 digits), the same as a stream ID, the most entries, the most bytes of payload.
-- Replies the key's last ID, since, and the stream entries after the ID. The entries are left out if they exceed a limit.
load()
if not rec then return { ZERO, began(), {} } end
local found = {}
if rec.last <= ARGV[3] then return { rec.last, rec.since, found } end

-- Entries may be large, so the first read is small, and each further one is sized by the entries before it.
local limit, maxBytes = tonumber(ARGV[5]), tonumber(ARGV[6])
local from, count, bytes, n = ARGV[4], 8, 0, 0
while true do
  local page = call('XRANGE', S, '(' .. from, '+', 'COUNT', count)
  for i = 1, #page do
    n, bytes = n + 1, bytes + #field(page[i], 'v')
    if n > limit or bytes > maxBytes then return { rec.last, rec.since } end
    found[n] = page[i]
  end
  if #page < count then return { rec.last, rec.since, found } end
  from = page[count][1]
  count = math.min(4 * count, limit - n + 1, math.floor((maxBytes - bytes) * n / (bytes + 1)) + 1)
end
