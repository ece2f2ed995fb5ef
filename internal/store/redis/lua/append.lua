-- Appends entries to one or more keys.
--
-- KEYS: for each key, the six names of record.lua, and then the idempotency keys of its entries.
-- ARGV: now, since, the most messages of a key (0: no limit), the idempotency window, and then for
-- each key:
--   the owner that appends ('': the owner is not checked)
--   the number of entries; negative if the entry before the first one was refused
--   for each entry: mid, prev ('': any), expires, gid, form, payload, stream ID, options
-- The options are '', or "IDEM KEEP MINID": 1 if the entry has an idempotency key, the number of
-- messages to keep (0: any), and the lowest stream ID to keep (may be empty).
--
-- The reply has one element for each key:
--   the key's previous last mid, if all entries are stored
--   { -1, epoch }, if another owner has the key
--   { the number of entries stored, the previous last mid, and for each duplicate its number (from
--     1) and the mid that was stored first }; after an entry that is not stored, no later one is
--   an error, if the key's data cannot be used; the other keys are not affected
local KEYS, ARGV = KEYS, ARGV
local ENTRY = 8 -- arguments of an entry
local most, window = tonumber(ARGV[3]), tonumber(ARGV[4])

-- firstMid returns the mid that was stored with an idempotency key, or nil if the key is new.
local function firstMid(name)
  local v = call('GET', name)
  if not v then return end
  local m, expires = v:match('^(%d+) (%d+)$')
  if tonumber(expires) > now then return m end
end

-- put stores the entry whose arguments begin at i, and reports whether it is in order.
local function put(i)
  local m, prev, last = ARGV[i], ARGV[i + 1], rec and rec.last or ZERO
  if prev == '' then prev = last end
  if fenced and prev ~= last or m <= prev then return false end
  if not rec then make(m) end
  local rec = rec -- a local is faster than an upvalue
  local expires = ARGV[i + 2] + 0
  if expires < rec.x then
    call('ZADD', X, expires, m)
    rec.early = true
    rec.sd = 0 -- X may be new
  else
    rec.x = expires
  end
  prev = prev == ZERO and '0' or match(prev, '[1-9]%d*')
  if most > 0 and not rec.early and rec.added >= most then -- the oldest message also expires first
    call('XADD', S, 'MAXLEN', '=', ARGV[3], ARGV[i + 6], 'p', prev, 'x', ARGV[i + 2], 'g', ARGV[i + 3], 'f', ARGV[i + 4], 'v', ARGV[i + 5])
  else
    call('XADD', S, ARGV[i + 6], 'p', prev, 'x', ARGV[i + 2], 'g', ARGV[i + 3], 'f', ARGV[i + 4], 'v', ARGV[i + 5])
  end
  rec.last, rec.added = m, rec.added + 1
  return true
end

-- trim removes older messages as an entry's options say, and reports whether they say anything.
local function trim(keep, min)
  if keep ~= 0 then cap(math.max(keep, 0)) end
  if min ~= '' then call('XTRIM', S, 'MINID', '=', min) end
  return keep ~= 0 or min ~= ''
end

-- finish saves the record after entries were stored.
local function finish(stored, trimmed)
  rec.exists, rec.used = true, now
  -- S may be new, because Redis may have expired or evicted the previous one.
  if rec.sd < now + MINUTE or masters ~= '' and call('XLEN', S) == stored then rec.sd = 0 end
  if most > 0 and rec.early then
    cap(most)
    trimmed = true
  end
  if trimmed then removed() end
  save()
end

-- append appends the entries whose arguments are ARGV[from] to ARGV[to] to the current key, and
-- returns its reply. KEYS[k] is the first idempotency key.
local function append(owner, from, to, k, refused)
  local epoch = owner ~= '' and owned(owner)
  if epoch then return { -1, epoch } end
  load()
  local before, stored, trimmed, reply = rec and rec.last or ZERO, 0, false, nil
  for i = from, to, ENTRY do
    local idem, keep, min, name
    if ARGV[i + 7] ~= '' then idem, keep, min = ARGV[i + 7]:match('^(%d) (%S+) (.*)$') end
    if idem == '1' then name, k = KEYS[k], k + 1 end
    local first = name and firstMid(name)
    if first then
      refused, reply = true, reply or { 0, before }
      reply[#reply + 1], reply[#reply + 2] = (i - from) / ENTRY + 1, first
    elseif not refused and put(i) then
      stored = stored + 1
      if keep and trim(tonumber(keep), min) then trimmed = true end
      if name then
        call('SET', name, format('%s %d', ARGV[i], now + window), 'PX', format('%d', window + MINUTE))
      end
    else
      refused = true
    end
  end
  if stored > 0 then finish(stored, trimmed) end
  if not refused then return before end
  reply = reply or { 0, before }
  reply[1] = stored
  return reply
end

local replies, n, k, a = {}, 0, 1, 5
while ARGV[a] do
  R, S, X, G, C, O, rec = KEYS[k], KEYS[k + 1], KEYS[k + 2], KEYS[k + 3], KEYS[k + 4], KEYS[k + 5], nil
  local count = ARGV[a + 1] + 0
  local to = a + 1 + ENTRY * (count < 0 and -count or count)
  local ok, reply = pcall(append, ARGV[a], a + 2, to, k + 6, count < 0)
  if not ok and type(reply) ~= 'table' then reply = { err = 'ERR ' .. reply } end
  n, k = n + 1, k + 6
  replies[n] = reply
  for i = a + 1 + ENTRY, to, ENTRY do
    if ARGV[i] ~= '' and ARGV[i]:sub(1, 1) == '1' then k = k + 1 end
  end
  a = to + 1
end
return replies
