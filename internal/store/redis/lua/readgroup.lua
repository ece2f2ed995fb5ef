-- Delivers a group's new messages to a consumer, like XREADGROUP with the ID ">".
--
-- KEYS: as in record.lua.
-- ARGV: now, since, group, consumer, the maximum number of messages, the maximum bytes, 1 if the
--   messages need no acknowledgement, the maximum number of consumers, and the number of pending
--   entries above which those of expired or deleted messages are dropped. A limit of 0 means no
--   limit. The next argument is a time: if the consumer was active later, the status is LATE. The
--   empty string disables that check. An optional last argument gives the bytes to count for each
--   message in addition to its payload.
-- Reply: OK followed by the entries. On failure, the status is NOKEY, NOGROUP, FULL or LATE (see
--   group.lua).
--
-- With the optional argument, the delivery is all or nothing: if the messages exceed the maximum
-- bytes (even a maximum of 0), the status is LARGE.

local g, missing = need()
if missing then return missing end
local consumer, count, most, noAck = ARGV[4], tonumber(ARGV[5]), tonumber(ARGV[6]), ARGV[7] == '1'
local asOf, overhead = tonumber(ARGV[10]), tonumber(ARGV[11])
if not room(g, consumer, tonumber(ARGV[8])) then return { 'FULL' } end
if asOf and g.last < rec.last then
  local seen = call('HGET', C, seenField(consumer))
  if seen and tonumber(seen) > asOf then return { 'LATE', seen } end
end

-- unseen returns the reply with the unexpired messages after the group's position that fit within
-- the limits.
local function unseen()
  local found, from, size = { 'OK' }, id(g.last), 0
  -- The first pages are small if the messages may be far too large.
  local step = overhead and 2 or 64
  while g.last < rec.last do
    local page = call('XRANGE', S, '(' .. from, '+', 'COUNT', count > 0 and math.min(count, step) or step)
    step = math.min(4 * step, 64)
    for _, e in ipairs(page) do
      if living(e) then
        if count > 0 and #found > count then return found end
        size = size + bytes(e) + (overhead or 0)
        if overhead and size > most then return { 'LARGE' } end
        if most > 0 and size > most and #found > 1 then return found end
        found[#found + 1] = e
      end
    end
    if #page == 0 or count > 0 and #found > count then return found end
    from = page[#page][1]
  end
  return found
end

-- give adds the entries to the consumer's pending entries.
local function give(found)
  for first = 2, #found, 500 do
    local claim = { 'XCLAIM', S, name, consumer, 0 }
    for i = first, math.min(first + 499, #found) do claim[#claim + 1] = found[i][1] end
    for _, option in ipairs({ 'TIME', now, 'RETRYCOUNT', 1, 'FORCE', 'JUSTID', 'LASTID', found[#found][1] }) do
      claim[#claim + 1] = option
    end
    call(unpack(claim))
  end
end

-- countRead updates the group's count of messages read, after the delivery of n messages that
-- follow the message ID in after.
local function countRead(after, n)
  if g.last >= rec.last then
    g.read = rec.added
  elseif g.read >= 0 then
    g.read = g.read + n
  elseif after < mid(call('XRANGE', S, '-', '+', 'COUNT', 1)[1][1]) then
    g.read = rec.added - (call('XLEN', S) - n)
  end
end

-- forget drops pending entries of expired or deleted messages, oldest first, while the group has
-- more than most pending entries (0: no limit), and more than the key has messages.
local function forget(most)
  local excess = most > 0 and call('XPENDING', S, name)[1] - most or 0
  if excess > 0 then excess = excess - max(call('XLEN', S) - most, 0) end
  local from = '-'
  while excess > 0 do
    local page = call('XPENDING', S, name, from, '+', 64)
    for _, p in ipairs(page) do
      if excess > 0 and not message(p[1]) then
        call('XACK', S, name, p[1])
        excess = excess - 1
      end
    end
    if #page < 64 then return end
    from = '(' .. page[64][1]
  end
end

local found = unseen()
if #found > 1 then
  local after = g.last
  g.last = mid(found[#found][1])
  see(g, consumer)
  if noAck then call('XGROUP', 'SETID', S, name, found[#found][1]) else give(found) end
  countRead(after, #found - 1)
  put(g)
  if not noAck then forget(tonumber(ARGV[9])) end
end
use()
return found
