-- This file describes the data stored for one key, and contains the code that loads and saves it.
--
-- Message IDs are strings of 19 digits. They compare in the same order as the numbers, which Lua
-- cannot represent exactly. Times are Unix milliseconds by the clock of the calling node. The local
-- variables reads (the script must not write) and fenced (the owner and the previous message ID are
-- checked) are defined in script.go. term_scripts.go defines lostUpTo (any key may have lost
-- messages up to this ID) and firstEpoch (the epoch that began with that loss). Both are nil if
-- there was no loss.
--
-- KEYS: the six Redis keys below, which are in one slot of a Redis Cluster.
-- ARGV: now (the current time) and since (the message ID up to which a key without a record may
--   have had messages that Redis no longer knows about). Each script adds its own arguments.

-- R is the record. It holds the fields of the table "record" below, in order, as text.
local R = KEYS[1]
-- S is the stream of messages. The fields of an entry are p (ID of the previous stored message), x
-- (expiry time), g (gid), f (form) and v (payload). A sixth field may hold the sender and the tags;
-- see metaFieldPrefix in entry.go. The stream's groups hold the pending entries.
local S = KEYS[2]
-- X is a sorted set of the IDs of messages that expire earlier than some older message. The score
-- is the expiry time.
local X = KEYS[3]
-- G is a hash that maps each group to "LAST READ CONSUMERS": its position, the number of messages
-- it has read (-1: unknown), and its number of consumers.
local G = KEYS[4]
-- C is a hash that maps a group and a consumer to the time when the consumer was last seen.
local C = KEYS[5]
-- O is the key's owner, as "EPOCH NAME GENERATION". It is not part of the record, and remains when
-- the record is deleted. It expires after a week.
local O = KEYS[6]
local now, since = tonumber(ARGV[1]), ARGV[2]:sub(1, 19)
if lostUpTo and since < lostUpTo then since = lostUpTo end
-- These two values follow since in ARGV[2]. Both are empty unless a master evicts Redis keys when
-- it is full. unpassed is an upper bound for all message IDs. masters holds the state that each
-- master had when since was determined, such as " RUN=EVICTED+" (see setformat.lua). If scripts
-- cannot call INFO, the node appends "|" and the fields that it has just read from this server.
local unpassed, masters = ARGV[2]:sub(20, 38), ARGV[2]:sub(39)
local call, format, match, max, tonumber = redis.call, string.format, string.match, math.max, tonumber

local MINUTE, HOUR, DAY = 60000, 3600000, 86400000
-- The extra hour is needed because use is recorded only every half hour.
local REMEMBER = 30 * DAY + HOUR
local ZERO = '0000000000000000000'
-- Lower IDs would be times before September 2001, so a backend has chosen them itself with XADD.
local FIRST_TIME = '0010000000000000000'

-- record is the record of the current key. All keys of a call share this table, to reduce garbage.
local record = {
  last = ZERO, -- ID of the last stored message
  added = 0,
  since = ZERO, -- message ID from which the key's history is known
  used = 0, -- time of the last append or use of a group
  x = 0, -- no message expires after this time
  exists = false,
  groups = 0, -- number of groups
  early = false, -- whether X may have members
  -- whether the key is a stream in the sense of store.Info.IsStream. X is then empty, and the text has
  -- the value 2 in the place of "early".
  whole = false,
  sd = 0, -- time when S and X expire in Redis
  rd = 0, -- time when R, G and C expire in Redis
}
local rec -- record, or nil if the key has none
local checked = false -- whether began has checked the server for evictions

-- These variables cache the most recent values of three fields with their text, because formatting
-- a number is slow. sd and rd rarely change between load and save, and the keys of one call often
-- get the same x.
local xKnown, xText, sdKnown, sdText, rdKnown, rdText

local function id(mid) return string.format('%.0f-%d', mid:sub(1, 15), mid:sub(16)) end

local function mid(id)
  local ms, seq = id:match('^(%d+)%-(%d+)$')
  return string.format('%015.0f%04d', ms, seq)
end

-- load reads the record into rec. It discards the record if all messages have expired and the key
-- has not been used for the time REMEMBER.
local function load()
  local v = call('GET', R)
  if not v then return end
  local last, added, since, used, x, exists, groups, early, sd, rd =
    match(v, '^(%d+) (%d+) (%d+) (%d+) (%d+) (%d) (%d+) (%d) (%d+) (%d+)$')
  local r = record -- below, + 0 converts to a number faster than tonumber does
  r.last, r.added, r.since, r.used, r.x = last, added + 0, since, used + 0, x + 0
  r.exists, r.groups, r.early = exists == '1', groups == '0' and 0 or groups + 0, early == '1'
  r.whole, r.sd, r.rd = early == '2' and r.exists, sd + 0, rd + 0
  sdKnown, sdText, rdKnown, rdText = r.sd, sd, r.rd, rd
  -- After a loss, each older key looks as if it had had one more message, which has been deleted.
  -- The next message names that ID as its predecessor, so subscribers notice the gap.
  if lostUpTo and since < lostUpTo then
    if last < lostUpTo and last >= FIRST_TIME then r.last = lostUpTo end
    r.since = lostUpTo
  end
  rec = r
  if r.x <= now and r.used + REMEMBER <= now then
    if not reads then call('DEL', R, S, X, G, C) end
    rec = nil
  end
end

-- began returns the message ID from which this server knows the full history of a key without a
-- record. If the server has evicted Redis keys and the nodes have not noticed yet, the record may
-- have been among them. began then returns the upper bound for all message IDs.
local function began()
  if masters ~= '' and not checked then
    local info = masters:match('|(.*)')
    if not info then
      local ok, text = pcall(call, 'INFO', 'server', 'stats')
      info = ok and text or ''
    end
    -- Without INFO, run and count are nil, and the test below assumes an eviction.
    local run = info:match('run_id:(%w+)')
    local count = run and (info:match('evicted_keys:(%d+)') or '0')
    local known = run and masters:match(' ' .. run:sub(1, 12) .. '=(%d+)') or false
    -- This is the same test for evictions as in setformat.lua.
    if known ~= count and (known or count ~= '0' or masters:find('!', 1, true)) then since = unpassed end
    checked = true
  end
  return since
end

-- make starts a new record, and deletes any data left from an older one. first is the ID of the
-- first message, or nil if there is no message.
local function make(first)
  call('DEL', S, X, G, C)
  local from = began()
  if first and first < from then from = first end
  if lostUpTo and from < lostUpTo then from = lostUpTo end
  local r = record
  r.last, r.added, r.since, r.used, r.x = ZERO, 0, from, now, 0
  r.exists, r.groups, r.early = false, 0, false
  r.whole, r.sd, r.rd = false, 0, 0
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
    .. (r.exists and ' 1 ' or ' 0 ') .. groups .. (r.whole and ' 2 ' or r.early and ' 1 ' or ' 0 ')
    .. sdText .. ' ' .. rdText
end

-- save writes the record and extends the TTLs of the Redis keys as needed. If the key has no
-- groups, its stream expires soon after its last message has expired.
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

-- field returns the value of the named field in the stream entry e.
local function field(e, name)
  local f = e[2]
  for i = 1, #f, 2 do
    if f[i] == name then return f[i + 1] end
  end
end

-- bytes returns the size with which the stream entry e counts towards limits.
local function bytes(e) return #field(e, 'v') + (e[2][12] or 0) end

local function living(e) return tonumber(field(e, 'x')) > now end
