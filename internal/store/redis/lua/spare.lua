-- This file implements store.Sparing for append.lua. It follows remove.lua.

-- firstUnacknowledged returns the stream ID of the oldest message that a shared group has not
-- acknowledged, or nil. S must have a message.
local function firstUnacknowledged()
  local groups, oldest, found = call('HGETALL', G), nil, nil
  local function consider(entry)
    if entry and (not found or mid(entry[1]) < mid(found)) then found = entry[1] end
  end
  for i = 1, #groups, 2 do
    if not groups[i]:find('\31', 1, true) then -- store.UserSeparator
      oldest = oldest or call('XRANGE', S, '-', '+', 'COUNT', 1)[1][1]
      consider(call('XRANGE', S, '(' .. id(groups[i + 1]:sub(1, 19)), '+', 'COUNT', 1)[1])
      -- After an eviction, S may lack the group. The error reply has no first element.
      consider(redis.pcall('XPENDING', S, groups[i], oldest, '+', 1)[1])
    end
  end
  return found
end

-- spare is like cap(n) after "stored" messages were appended, but stops at the first message that a
-- shared group has not acknowledged. It returns the key's length if that is still above n.
local function spare(n, stored)
  local length = call('XLEN', S)
  if length <= n then return end
  if rec.added % (math.floor(rec.groups / 16) + 1) >= stored then return length end -- store.ReadsGroups
  local first = firstUnacknowledged()
  if not first then return cap(n) end

  -- Redis can count messages only by reading them. Usually few are removable. Otherwise, it is
  -- enough to know whether n messages would remain.
  local MANY = 64
  local removable = #call('XRANGE', S, '-', '(' .. first, 'COUNT', math.min(length - n, MANY))
  if removable < MANY then
    cap(length - removable)
  elseif #call('XRANGE', S, first, '+', 'COUNT', n) < n then
    cap(n)
  else
    call('XTRIM', S, 'MINID', '=', first)
  end
  length = call('XLEN', S)
  if length > n then return length end
end
