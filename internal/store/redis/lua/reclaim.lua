-- The TTL of a stream removes only the messages of a key that is no longer used. This file lets an
-- append free the expired and replaced messages of its key. It follows remove.lua and compact.lua.

-- isWorthRewriting reports whether S is short, and at least a fifth of its entries were removed.
local function isWorthRewriting()
  local MAX_MESSAGES, MAX_BLOCKS, MAX_PAYLOAD = 64, 4, 2048
  local length = call('XLEN', S)
  if length == 0 or length == rec.added or length > MAX_MESSAGES then return false end
  local isOffered, reply = pcall(call, 'XINFO', 'STREAM', S)
  if not isOffered then return false end
  local info = {}
  for i = 1, #reply, 2 do info[reply[i]] = reply[i + 1] end
  local added, blocks = info['entries-added'], info['radix-tree-keys']
  return added and blocks and 5 * (added - length) >= added and blocks <= MAX_BLOCKS
    and max(bytes(info['first-entry']), bytes(info['last-entry'])) <= MAX_PAYLOAD
end

-- rewrite replaces a short stream by a copy without its removed entries. Redis frees those only in
-- whole blocks of 4 kB, so an old inbox would take several times the memory of a new one. The copy
-- would lack the groups, so the key must have none. The name G is then free for a temporary stream.
local function rewrite()
  if rec.groups > 0 or not isWorthRewriting() or not isCopyAllowed(G, S) then return end
  call('DEL', G)
  pcall(function() -- After a failure, S is unchanged.
    for _, e in ipairs(call('XRANGE', S, '-', '+')) do call('XADD', G, e[1], unpack(e[2])) end
    call('COPY', G, S, 'REPLACE')
  end)
  call('DEL', G)
  rec.sd = 0 -- The copy has no TTL, so save must set one.
end

-- reclaim frees memory after "stored" messages were appended, the last of which expires at the
-- given time. It must run before rec.used is updated. It reports whether it has removed messages.
--
-- Most appends skip the work. It is done after every 32 messages, and in the first append of each
-- period, which is a sixteenth of the message's lifetime. Older messages may have shorter lives. So
-- it is also done once a minute if the key has many messages, or if they expire out of order.
local function reclaim(stored, expires)
  local MANY = 128
  local period = max((expires - now) / 16, 100)
  local isNewPeriod = rec.used < now - now % period
  local isNewMinute = rec.used < now - now % MINUTE
  local isDue = isNewPeriod or rec.added % 32 < stored
    or isNewMinute and (rec.early or rec.added > MANY and call('XLEN', S) > MANY)
  if not isDue then return false end
  local dropped = dropExpired(MANY + stored)
  if isNewPeriod or isNewMinute then rewrite() end
  return dropped
end
