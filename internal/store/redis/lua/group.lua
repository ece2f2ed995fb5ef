-- This file contains the code that the scripts for consumer groups share. It follows record.lua.
--
-- Pending entries and their consumers are kept in Redis's own groups of the stream. G holds the
-- position and counters of each group, so that a script can read one group without listing all
-- groups. C holds the time when each consumer was last seen, by the clocks of the nodes.
--
-- ARGV: now, since, group. Each script adds its own arguments.
-- Reply: an array that holds either OK followed by the results, or a failure status:
--   - NOKEY: the key does not exist.
--   - NOGROUP: the group does not exist.
--   - EXISTS: the group already exists.
--   - FULL: a new group or consumer would exceed the limit.
--   - LARGE: the messages exceed the byte limit (see readgroup.lua).
--   - LATE: a later call has overtaken this read. The time of the consumer's last activity follows.

local name = ARGV[3] -- the group's name; the empty string is a valid name

local function group()
  local v = call('HGET', G, name)
  if not v then return nil end
  local last, read, consumers = v:match('^(%d+) (%-?%d+) (%d+)$')
  return { last = last, read = tonumber(read), consumers = tonumber(consumers) }
end

local function put(g) call('HSET', G, name, string.format('%s %.0f %d', g.last, g.read, g.consumers)) end

-- need loads the record and returns the group. If the key or the group does not exist, it returns
-- nil and the failure reply.
local function need()
  load()
  if not rec or not rec.exists then return nil, { 'NOKEY' } end
  local g = group()
  if not g then return nil, { 'NOGROUP' } end
  return g
end

-- use records that a group of the key was used. It saves the record at most every half hour.
local function use()
  if now - rec.used > HOUR / 2 then
    rec.used = now
    save()
  end
end

local function seenField(consumer) return #name .. ':' .. name .. consumer end

-- room reports whether the consumer exists, or can be created without exceeding the limit of most
-- consumers (0: no limit).
local function room(g, consumer, most)
  return most == 0 or g.consumers < most or call('HEXISTS', C, seenField(consumer)) == 1
end

-- see records that a consumer received or requested messages. It creates the consumer if necessary,
-- and reports whether it did. In that case, the caller must save the group with put.
local function see(g, consumer)
  if call('HSET', C, seenField(consumer), now) == 0 then return false end
  call('XGROUP', 'CREATECONSUMER', S, name, consumer)
  call('PEXPIRE', C, rec.rd - now)
  g.consumers = g.consumers + 1
  return true
end

local function clock()
  local t = call('TIME') -- seconds and microseconds
  return t[1] * 1000 + math.floor(t[2] / 1000)
end

-- pending calls XPENDING, and returns its reply and the time of the call by the clock of Redis.
-- Callers need that time because XPENDING reports how long ago a message was delivered, not when.
local function pending(...)
  local reply, before, after
  for _ = 1, 10 do
    before = clock()
    reply = call('XPENDING', S, name, ...)
    after = clock()
    if before == after then break end
  end
  return reply, after
end

-- message returns the entry with stream ID i, or nil if it has expired or does not exist.
local function message(i)
  local e = call('XRANGE', S, i, i)[1]
  if e and living(e) then return e end
end
