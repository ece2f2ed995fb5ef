-- Announces this node, and finds other nodes that must not share its prefix.
--
-- KEYS: a hash of the nodes that use the prefix, by process ID. Each value is "SEEN BEGAN KIND
--   STATE ADDRESS NAME". SEEN and BEGAN are the times of the latest and the first announcement, in
--   ms by the clock of Redis. STATE is "serves" or "waits".
-- ARGV: the process ID, the kind (see announce.Kind), the state ("asks" if the node asks to serve,
--   or "serves"), the address, the name, and "static" if the node has a static list of nodes.
-- Reply: "KIND STATE ADDRESS NAME" for each node that prevents this node from serving or, if this
--   node already serves, for each node outside its cluster. A serving node with a static list gets
--   all other nodes, and looks them up in the list.

local N, id, kind, state, address, name = KEYS[1], ARGV[1], ARGV[2], ARGV[3], ARGV[4], ARGV[5]
local call = redis.call
-- A killed node has this many ms to restart before other nodes may take its place.
local KNOWN = 10000
-- The time is shorter for a node with this node's name, because that is probably the same node
-- before a restart.
local RESTARTED = 3000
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
      -- A node that was last seen before this node started may be dead.
      or state == 'serves' and (differs or kind == 'alone' or ARGV[6] == 'static') and tonumber(seen) >= began then
      found[#found + 1] = all[i + 1]:match('^%d+ %d+ (.*)$')
    end
  end
end
if state == 'asks' then state = #found > 0 and 'waits' or 'serves' end
call('HSET', N, id, string.format('%.0f %.0f %s %s %s %s', now, began, kind, state, address, name))
call('PEXPIRE', N, KNOWN)
return found
