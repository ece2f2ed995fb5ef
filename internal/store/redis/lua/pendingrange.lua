-- Lists the pending entries of a group in a range of IDs.
--
-- KEYS: as in record.lua.
-- ARGV: now, since, group, the first and the last stream ID, the maximum number of entries, the
--   consumer ('': all consumers), and the minimum idle time in ms.
-- Reply: OK followed by the rows of XPENDING, with the delivery time in place of the idle time. On
--   failure, the status is NOKEY or NOGROUP (see group.lua).

local _, missing = need()
if missing then return missing end
local from, most, consumer, idle = ARGV[4], tonumber(ARGV[6]), ARGV[7], tonumber(ARGV[8])
local found = { 'OK' }
while #found <= most do
  local page, at
  if consumer == '' then page, at = pending(from, ARGV[5], 64) else page, at = pending(from, ARGV[5], 64, consumer) end
  for _, p in ipairs(page) do
    p[3] = at - p[3]
    if #found <= most and (idle <= 0 or now - p[3] >= idle) then found[#found + 1] = p end
  end
  if #page < 64 then break end
  from = '(' .. page[64][1]
end
return found
