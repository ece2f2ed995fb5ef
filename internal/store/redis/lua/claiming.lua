-- This file contains the code that claim.lua and autoclaim.lua share.
--
-- ARGV: now, since, group, consumer, the minimum idle time in ms, the delivery time to record, the
--   delivery count to record (-1: increment it), 1 to return only IDs, 1 to also claim messages
--   that are not pending, the maximum payload bytes (0: no limit), and the maximum number of
--   consumers. Each script adds its own arguments.

local consumer, idle, delivered, count = ARGV[4], tonumber(ARGV[5]), ARGV[6], tonumber(ARGV[7])
local justID, force, most = ARGV[8] == '1', ARGV[9] == '1', tonumber(ARGV[10])
local size = 0

-- claim transfers the message with stream ID i to the consumer. p is the message's row from
-- XPENDING, or nil if it is not pending, and at is the time when XPENDING ran. claim returns the
-- entry (nil if it was not claimed), whether a pending message has expired or was deleted, and
-- whether the message would exceed the byte limit.
local function claim(i, p, at)
  local e = message(i)
  if not e then
    if p then call('XACK', S, name, i) end
    return nil, p ~= nil, false
  end
  if p and idle > 0 and now - (at - p[3]) < idle or not p and not force then return nil, false, false end
  local length = justID and 0 or bytes(e)
  if most > 0 and size > 0 and size + length > most then return nil, false, true end
  size = size + length
  local n = count
  if n < 0 then n = (p and p[4] or 1) + (justID and 0 or 1) end
  call('XCLAIM', S, name, consumer, 0, i, 'TIME', delivered, 'RETRYCOUNT', n, 'FORCE', 'JUSTID')
  if justID then return { i }, false, false end
  return e, false, false
end

-- given records that the consumer received n messages. A consumer that received none is not marked
-- as seen.
local function given(g, n)
  if n > 0 and see(g, consumer) then put(g) end
  use()
end
