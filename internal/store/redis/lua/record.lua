-- What is kept of one key, all in one slot of a Redis Cluster. Mids are 19 digits here: as strings they compare as the numbers
-- do, which would not be exact in Lua. Times are ms since the epoch, by the clock of the node that calls.
local R = KEYS[1] -- record: the fields of the table "record" below, in their order, as text
local S = KEYS[2] -- stream of messages: p(rev) x (expires) g(id) f(orm) v (payload); its groups have what is pending
local X = KEYS[3] -- sorted set of those mids that expire before an older message does, by when
local G = KEYS[4] -- hash, by group: "LAST READ CONSUMERS"
local C = KEYS[5] -- hash, by group and consumer: when it was seen
local O = KEYS[6] -- who owns the key, "EPOCH NAME GENERATION": no part of the record, and there whatever becomes of it; Redis forgets it after a week
local now, since = tonumber(ARGV[1]), ARGV[2]:sub(1, 19)
local unpassed, masters = ARGV[2]:sub(20, 38), ARGV[2]:sub(39) -- '' unless one evicts keys when it is full; else a mid that no message has passed, and for each master " RUN=EVICTED+" or the like, as it was when since was found out
local call, format, match, max, tonumber = redis.call, string.format, string.match, math.max, tonumber

local MINUTE, HOUR, DAY = 60000, 3600000, 86400000
local REMEMBER = 30 * DAY + HOUR -- use is noted to the half hour
local ZERO = '0000000000000000000'

-- The record of the current key. All keys of a call share this table, which saves garbage.
local record = {
  last = ZERO, -- mid
  added = 0,
  since = ZERO, -- mid
  used = 0, -- when something was appended, or a group used
  x = 0, -- no message expires after
  exists = false,
  groups = 0, -- how many
  early = false, -- there may be some in X
  sd = 0, -- when Redis forgets S and X
  rd = 0, -- when Redis forgets the rest
}
local rec -- record, or nil if the key has none
local checked = false -- began has asked the server about evictions

-- The most recent values of three fields, with their text. Formatting a number is slow. sd and rd
-- rarely change between load and save, and the keys of one call often get the same x.
local xKnown, xText, sdKnown, sdText, rdKnown, rdText

local function id(mid) return string.format('%.0f-%d', mid:sub(1, 15), mid:sub(16)) end

local function mid(id)
  local ms, seq = id:match('^(%d+)%-(%d+)$')
  return string.format('%015.0f%04d', ms, seq)
end

-- load reads the record, and forgets one that is old enough.
local function load()
  local v = call('GET', R)
  if not v then return end
  local last, added, since, used, x, exists, groups, early, sd, rd =
    match(v, '^(%d+) (%d+) (%d+) (%d+) (%d+) (%d) (%d+) (%d) (%d+) (%d+)$')
  local r = record -- below, + 0 converts to a number faster than tonumber does
  r.last, r.added, r.since, r.used, r.x = last, added + 0, since, used + 0, x + 0
  r.exists, r.groups, r.early = exists == '1', groups == '0' and 0 or groups + 0, early == '1'
  r.sd, r.rd = sd + 0, rd + 0
  sdKnown, sdText, rdKnown, rdText = r.sd, sd, r.rd, rd
  rec = r
  if r.x <= now and r.used + REMEMBER <= now then
    if not reads then call('DEL', R, S, X, G, C) end
    rec = nil
  end
end

-- began returns since when this server knows all that was stored for a key without a record. It is from now on if it has evicted keys that nodes have not
-- noticed yet: one of them may have been the record.
local function began()
  if masters ~= '' and not checked then
    local info = call('INFO', 'server', 'stats')
    local count = info:match('evicted_keys:(%d+)')
    local known = masters:match(' ' .. info:match('run_id:(%w+)'):sub(1, 12) .. '=(%d+)')
    if known ~= count and (known or count ~= '0' or masters:find('!', 1, true)) then since = unpassed end -- as in setformat.lua
    checked = true
  end
  return since
end

-- make begins a record, with a message if there is a mid; what Redis has of an older one is gone.
local function make(first)
  call('DEL', S, X, G, C)
  local from = began()
  if first and first < from then from = first end
  local r = record
  r.last, r.added, r.since, r.used, r.x = ZERO, 0, from, now, 0
  r.exists, r.groups, r.early = false, 0, false
  r.sd, r.rd = 0, 0
  rec = r
end

-- encode returns the record r as text.
local function encode(r)
  if r.x ~= xKnown then xKnown, xText = r.x, format('%d', r.x) end
  if r.sd ~= sdKnown then sdKnown, sdText = r.sd, format('%d', r.sd) end
  if r.rd ~= rdKnown then rdKnown, rdText = r.rd, format('%d', r.rd) end
  local used = r.used == now and ARGV[1] or format('%d', r.used)
  local groups = r.groups == 0 and '0' or format('%d', r.groups)
  return r.last .. format(' %d ', r.added) .. r.since .. ' ' .. used .. ' ' .. xText
    .. (r.exists and ' 1 ' or ' 0 ') .. groups .. (r.early and ' 1 ' or ' 0 ') .. sdText .. ' ' .. rdText
end

-- save writes the record, and has Redis forget the key in time: messages when the last has expired, where there are no groups.
local function save()
  local rec, all, messages = rec, false, false
  local keep = rec.used + REMEMBER
  if keep < rec.x then keep = rec.x end
  if keep > rec.rd then all, rec.rd = true, keep + DAY end
  local wanted = rec.groups > 0 and rec.rd or rec.x
  if wanted > rec.sd then
    messages = true
    rec.sd = rec.groups > 0 and rec.rd or math.min(rec.rd, rec.x + max(MINUTE, math.floor((rec.x - now) / 8)))
  end
  local v = encode(rec)
  if all then
    local left = format('%d', rec.rd - now)
    call('SET', R, v, 'PX', left)
    if rec.groups > 0 then
      call('PEXPIRE', G, left)
      call('PEXPIRE', C, left)
    end
  else
    call('SET', R, v, 'KEEPTTL')
  end
  if messages then
    local left = format('%d', max(MINUTE, rec.sd - now))
    call('PEXPIRE', S, left)
    if rec.early then call('PEXPIRE', X, left) end
  end
end

-- field returns a field of an entry of S.
local function field(e, name)
  local f = e[2]
  for i = 1, #f, 2 do
    if f[i] == name then return f[i + 1] end
  end
end

local function living(e) return tonumber(field(e, 'x')) > now end
