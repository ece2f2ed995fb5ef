-- This file contains the code that puttoken.lua and renewtoken.lua share.
--
-- KEYS: the tokens of a key, as a Redis hash that maps a token's hash to "LIFETIME EXPIRES".
--   Lifetimes are in nanoseconds, and times are Unix milliseconds.
-- ARGV: now, the token's hash. Each script adds its own arguments.

local T, now, hash = KEYS[1], tonumber(ARGV[1]), ARGV[2]
local call = redis.call
local REMEMBER = 30 * 86400000

-- put stores a token. From time to time, it also deletes tokens that expired so long ago that no
-- client will send them again.
local function put(lifetime, expires)
  call('HSET', T, hash, lifetime .. ' ' .. string.format('%.0f', expires))
  local left = math.max(expires - now, 0) + REMEMBER
  call('PEXPIRE', T, left, 'NX')
  call('PEXPIRE', T, left, 'GT')
  if call('HLEN', T) % 64 > 0 then return end
  local all = call('HGETALL', T)
  for i = 1, #all, 2 do
    if tonumber(all[i + 1]:match(' (%-?%d+)$')) < now - REMEMBER then call('HDEL', T, all[i]) end
  end
end
