-- This file describes the data stored for one set of items, and contains the code that changes it.
--
-- KEYS: the three Redis keys below for each set. Those of one set are in one slot of a Redis Cluster.
-- ARGV: now, in Unix milliseconds by the clock of the calling node. Each script adds its own
--   arguments.

-- H is a hash that maps each name to its item: the version (19 digits), the expiry time (15 digits)
-- and the value. Versions are compared as strings, because Lua cannot represent them exactly.
local H = KEYS[1]
-- N is a sorted set of the names. All scores are 0, so the names are in byte order.
local N = KEYS[2]
-- X is a sorted set of the names, in which the score is the expiry time.
local X = KEYS[3]
local KEYS, ARGV, call, sub = KEYS, ARGV, redis.call, string.sub
local now = tonumber(ARGV[1])

local MINUTE = 60000
local NEVER = 253402300799999 -- store.NeverMilli

local function version(item) return sub(item, 1, 19) end

local function expiry(item) return sub(item, 20, 34) end

-- exists reports whether item, a value of H or false, is an item that has not expired.
local function exists(item) return item and expiry(item) + 0 > now end

-- store writes items. fields lists each name followed by its item.
local function store(fields)
  if #fields == 0 then return end
  local names, times = {}, {}
  for i = 1, #fields, 2 do
    names[i], names[i + 1] = '0', fields[i]
    times[i], times[i + 1] = expiry(fields[i + 1]), fields[i]
  end
  call('HSET', H, unpack(fields))
  call('ZADD', N, unpack(names))
  call('ZADD', X, unpack(times))
end

local function remove(names)
  if #names == 0 then return end
  call('HDEL', H, unpack(names))
  call('ZREM', N, unpack(names))
  call('ZREM', X, unpack(names))
end

-- tidy must be called after n items were written. It removes expired items faster than new ones
-- arrive, and tells Redis to remove the set soon after its last item has expired.
local function tidy(n)
  remove(call('ZRANGEBYSCORE', X, '-inf', ARGV[1], 'LIMIT', 0, math.min(2 * n + 16, 1024)))
  local last = tonumber(call('ZRANGE', X, -1, -1, 'WITHSCORES')[2])
  -- A set that never expires gets no TTL. If it has one, the TTL is extended by thousands of years,
  -- because the Redis user may not run PERSIST.
  if not last or last >= NEVER and call('PTTL', H) < 0 then return end
  local left = string.format('%d', math.max(last - now, 0) + MINUTE)
  call('PEXPIRE', H, left)
  call('PEXPIRE', N, left)
  call('PEXPIRE', X, left)
end

-- eachSet calls change for each set of a script that writes, and returns the script's reply. After
-- now, ARGV has for each set the number of items, their names, and the items. change receives the
-- names, the stored items, and the position in ARGV after which the new items begin.
local function eachSet(change)
  local replies, a = {}, 2
  for k = 1, #KEYS, 3 do
    H, N, X = KEYS[k], KEYS[k + 1], KEYS[k + 2]
    local n = ARGV[a] + 0
    local names = { unpack(ARGV, a + 1, a + n) }
    replies[#replies + 1] = change(names, call('HMGET', H, unpack(names)), a + n) or ''
    tidy(n)
    a = a + 1 + 2 * n
  end
  return replies
end
