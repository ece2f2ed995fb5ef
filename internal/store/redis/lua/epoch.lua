-- This file loads the current epoch for beginepoch.lua and setlimitin.lua.
--
-- KEYS: a hash of the message ID limits by node, and a hash with the epoch's number and the lower
--   bound of its message IDs ("floor"). Message IDs have 19 digits.

local L, E = KEYS[1], KEYS[2]
local call = redis.call
local number, floor = tonumber(call('HGET', E, 'number') or 0), call('HGET', E, 'floor') or '0000000000000000000'

-- begin begins epoch n. It raises the lower bound so that no existing limit is above it.
local function begin(n)
  number = n
  for _, limit in ipairs(call('HVALS', L)) do
    if limit > floor then floor = limit end
  end
  call('HSET', E, 'number', string.format('%.0f', number), 'floor', floor)
end
