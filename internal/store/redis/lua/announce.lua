-- KEYS: the nodes that use this prefix, a hash by ID of the process. ARGV: ID of this one, "cluster" or "alone", whether it "asks" to serve or "serves",
-- address, name, "static" if it has a static list. A value is "SEEN BEGAN KIND STATE ADDRESS NAME", with times of this server in ms. STATE is "serves" or "waits".
-- Replies "KIND STATE ADDRESS NAME" of each node that keeps this one from serving; if it serves, of each that does not belong with it. With a static list, it
-- replies all others, and the caller looks them up in the list.
local N, id, kind, state, address, name = KEYS[1], ARGV[1], ARGV[2], ARGV[3], ARGV[4], ARGV[5]
local call = redis.call
local KNOWN = 10000 -- a node that was killed can be started again in this time before others take its place
local RESTARTED = 3000 -- less for a node with the name of this one: it is probably the same node before a restart
local time = call('TIME')
local now = time[1] * 1000 + math.floor(time[2] / 1000)

local before, found = call('HGET', N, id), {}
local began = tonumber(before and before:match('^%d+ (%d+) ') or now)
local all = call('HGETALL', N)
for i = 1, #all, 2 do
  local seen, itsKind, itsState, itsName = all[i + 1]:match('^(%d+) %d+ (%a+) (%a+) %S+ (.*)$')
  if seen and all[i] ~= id then
    local differs = itsKind ~= kind
    if math.abs(now - seen) > (itsName == name and RESTARTED or KNOWN) then
      call('HDEL', N, all[i])
    elseif state == 'asks' and differs and itsState == 'serves'
      -- What was last seen before this one began may be dead.
      or state == 'serves' and (differs or kind == 'alone' or ARGV[6] == 'static') and tonumber(seen) >= began then
      found[#found + 1] = all[i + 1]:match('^%d+ %d+ (.*)$')
    end
  end
end
if state == 'asks' then state = #found > 0 and 'waits' or 'serves' end
call('HSET', N, id, string.format('%.0f %.0f %s %s %s %s', now, began, kind, state, address, name))
call('PEXPIRE', N, KNOWN)
return found
