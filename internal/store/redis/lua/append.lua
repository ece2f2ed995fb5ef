-- Appends entries to one or more keys.
--
-- KEYS: for each key, the six Redis keys of record.lua, and then for each of its entries the Redis
--   key of its idempotency key, if it has one, and V of versions.lua, if it replaces a version.
-- ARGV: now, since, the maximum number of messages per key (0: no limit), the limit of
--   store.Sparing (0: off), the idempotency window in ms, the same for brief idempotency keys, and
--   then for each key:
--   - the owner that appends ('': the owner is not checked)
--   - the number of entries, negated if the entry before the first one was refused
--   - for each entry: message ID, ID of the previous stored message ('': any), expiry time, gid,
--     form, payload, stream ID, options
-- The options are '' or "FLAGS KEEP MINID LIMIT META". FLAGS is the sum of 1 if the entry has an
-- idempotency key, 2 for store.Entry.Replaces, and 4 if the idempotency key is brief. KEEP is the
-- number of messages to keep (0: all, negative: none). The others may be empty.
-- MINID is the lowest stream ID to keep. LIMIT replaces the maximum number of messages. META is the
-- value of the entry's field for its metadata, followed by the name of that field.
--
-- Reply: one of these elements for each key:
--   - The key's previous last message ID, if all entries were stored, and there is no more to say.
--   - { -1, epoch }, if the key has another owner.
--   - { number of entries stored, previous last message ID, ... }, followed for each duplicate by
--     its position (from 1) and the message ID that was stored first. Once an entry is not stored,
--     no later entry is stored. The previous last message ID is -1 if the first entry does not fit
--     the kind of the key (store.Entry.CheckStream). Before the duplicates, each entry that has
--     replaced a version has its negated position twice, and the ID and first ID of that version.
--     If messages were spared, the key's length follows at the end.
--   - An error, if the key's data cannot be used. The other keys are not affected.

local KEYS, ARGV = KEYS, ARGV
local ENTRY = 8 -- number of arguments per entry
local usual = tonumber(ARGV[3])
local most -- the maximum number of messages for the entry that was stored last
local spares -- whether "most" is the limit of store.Sparing, so that finish must apply "usual"

-- firstMid returns the message ID that was stored with an idempotency key, or nil if the
-- idempotency key is new or has expired.
local function firstMid(name)
  local v = call('GET', name)
  if not v then return end
  local m, expires = v:match('^(%d+) (%d+)$')
  if tonumber(expires) > now then return m end
end

local BEGIN, END = 1, 3 -- values of message.StreamKind

-- streamKind returns the message.StreamKind in the META of an entry's options.
local function streamKind(meta)
  local kind = match(meta, '^%d+m\8.(.)')
  return kind and kind:byte() or 0
end

-- fits reports whether the current key may get an entry of the given kind.
local function fits(kind)
  if kind == BEGIN then return not (rec and rec.exists) or not rec.whole and call('XLEN', S) == 0 end
  return (kind > 0) == (rec ~= nil and rec.whole)
end

-- put stores the entry whose arguments begin at ARGV[i], unless the entry is out of order. It
-- reports whether the entry was stored. limit and meta are from the options, and may be nil.
-- hasStream is true if the stream S is known to exist. If "versions" names V, put removes the older
-- version, and describes it in a second result.
local function put(i, limit, meta, hasStream, versions)
  local m, prev, last = ARGV[i], ARGV[i + 1], rec and rec.last or ZERO
  if prev == '' then prev = last end
  if fenced and prev ~= last or m <= prev then return false end
  local replaced
  if versions then
    -- The limit of the entry before may remove the older version.
    if hasStream and most > 0 and rec.early then cap(most) end
    local isAccepted
    isAccepted, replaced = openVersions(versions).replace(m, match(meta, '^%d+(.*)$'), ARGV[i + 2] + 0, ARGV[i + 5])
    if not isAccepted then return false end
  end
  local isNew = not rec
  if isNew then make(m) end
  local rec = rec -- a local is faster than an upvalue
  local expires = ARGV[i + 2] + 0
  if expires < rec.x then
    call('ZADD', X, expires, m)
    rec.early = true
    rec.sd = 0 -- X may be new, so save must set its TTL.
  else
    rec.x = expires
  end
  prev = prev == ZERO and '0' or match(prev, '[1-9]%d*')
  local isUsual = not limit or limit == ''
  spares = isUsual and rec.groups > 0 and ARGV[4] ~= '0'
  if isUsual and not spares then
    most, limit = usual, ARGV[3]
  else
    if spares then limit = ARGV[4] end
    most = limit + 0
  end
  -- If the oldest message also expires first, XADD can apply the limit.
  local full = most > 0 and not rec.early and rec.added >= most
  -- An existing key has no stream if all its messages have expired or were deleted.
  local isFirst = not hasStream and not rec.early and
    (isNew or rec.sd < now + MINUTE and call('EXISTS', S) + call('EXISTS', X) == 0)
  local add = isFirst and addFirst or addNext
  if meta and meta ~= '' then
    local size, name = match(meta, '^(%d+)(.*)$')
    add(ARGV[i + 6], 'p', prev, 'x', ARGV[i + 2], 'g', ARGV[i + 3], 'f', ARGV[i + 4], 'v', ARGV[i + 5], name, size)
    if full then call('XTRIM', S, 'MAXLEN', '=', limit) end
  elseif full and not isFirst then
    call('XADD', S, 'MAXLEN', '=', limit, ARGV[i + 6], 'p', prev, 'x', ARGV[i + 2], 'g', ARGV[i + 3], 'f', ARGV[i + 4], 'v', ARGV[i + 5])
  else
    add(ARGV[i + 6], 'p', prev, 'x', ARGV[i + 2], 'g', ARGV[i + 3], 'f', ARGV[i + 4], 'v', ARGV[i + 5])
  end
  rec.last, rec.added = m, rec.added + 1
  return true, replaced
end

-- trim removes older messages as an entry's options request. It reports whether the options request
-- any trimming.
local function trim(keep, min)
  if keep ~= 0 then cap(math.max(keep, 0)) end
  if min ~= '' then call('XTRIM', S, 'MINID', '=', min) end
  return keep ~= 0 or min ~= ''
end

-- finish saves the record after entries were stored. kind and expires are those of the last one.
-- It returns the result of spare.
local function finish(stored, trimmed, kind, expires)
  if kind == 0 and reclaim(stored, expires) then trimmed = true end
  rec.exists, rec.whole, rec.used = true, kind > 0, now
  if kind == END then
    deleteKey()
    trimmed = true
  end
  -- S may be new, because Redis may have expired or evicted the previous one.
  if rec.sd < now + MINUTE or masters ~= '' and call('XLEN', S) == stored then rec.sd = 0 end
  if most > 0 and rec.early then
    cap(most)
    trimmed = true
  end
  local length
  if spares and rec.added > usual then length, trimmed = spare(usual, stored), true end
  if trimmed then removed() end
  save()
  return length
end

-- append appends the entries whose arguments are ARGV[from] to ARGV[to] to the current key, and
-- returns the reply for that key. KEYS[k] is the Redis key of the first idempotency key.
local function append(owner, from, to, k, refused)
  local epoch = owner ~= '' and owned(owner)
  if epoch then return { -1, epoch } end
  load()
  local before, stored, trimmed, reply = rec and rec.last or ZERO, 0, false, nil
  local lastKind
  for i = from, to, ENTRY do
    local flags, keep, min, limit, meta, name, versions, isStored, replaced
    if ARGV[i + 7] ~= '' then flags, keep, min, limit, meta = ARGV[i + 7]:match('^(%d) (%S+) (%S*) (%d*) (.*)$') end
    flags = flags and flags + 0 or 0
    if flags % 2 == 1 then name, k = KEYS[k], k + 1 end
    if flags % 4 >= 2 then versions, k = KEYS[k], k + 1 end
    local first = name and firstMid(name)
    local kind = meta and streamKind(meta) or 0
    if first then
      refused, reply = true, reply or { 0, before }
      reply[#reply + 1], reply[#reply + 2] = (i - from) / ENTRY + 1, first
    elseif i == from and not refused and not fits(kind) then
      refused, before = true, -1
    elseif not refused then
      isStored, replaced = put(i, limit, meta, stored > 0, versions)
    end
    if isStored then
      stored, lastKind = stored + 1, kind
      if replaced then
        reply = reply or { 0, before }
        local n = #reply
        reply[n + 1], reply[n + 2], reply[n + 3], reply[n + 4] = -stored, -stored, replaced.id, replaced.first
      end
      if keep and trim(tonumber(keep), min) then trimmed = true end
      if name then
        local window = ARGV[flags >= 4 and 6 or 5] + 0
        call('SET', name, format('%s %d', ARGV[i], now + window), 'PX', format('%d', window + MINUTE))
      end
    else
      refused = true
    end
  end
  local length = stored > 0 and finish(stored, trimmed, lastKind, ARGV[from + (stored - 1) * ENTRY + 2])
  if not refused and not reply and not length then return before end
  reply = reply or { 0, before }
  reply[1] = stored
  if length then reply[#reply + 1] = length end
  return reply
end

local replies, n, k, a = {}, 0, 1, 7
while ARGV[a] do
  R, S, X, G, C, O, rec = KEYS[k], KEYS[k + 1], KEYS[k + 2], KEYS[k + 3], KEYS[k + 4], KEYS[k + 5], nil
  local count = ARGV[a + 1] + 0
  local to = a + 1 + ENTRY * (count < 0 and -count or count)
  local ok, reply = pcall(append, ARGV[a], a + 2, to, k + 6, count < 0)
  if not ok and type(reply) ~= 'table' then reply = { err = 'ERR ' .. reply } end
  n, k = n + 1, k + 6
  replies[n] = reply
  for i = a + 1 + ENTRY, to, ENTRY do
    if ARGV[i] ~= '' then k = k + math.ceil(ARGV[i]:sub(1, 1) % 4 / 2) end -- one each for 1 and 2
  end
  a = to + 1
end
return replies
