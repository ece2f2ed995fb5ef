-- dropExpired removes expired messages, and reports whether it has found any. Messages that are not
-- in X expire in stream order. So once the expired messages in X are removed, all other expired
-- messages are at the start of the stream. If a limit is given, each of these two steps ends after
-- about that many messages.
local function dropExpired(limit)
  local early = rec.early and call('ZRANGEBYSCORE', X, '-inf', now, 'LIMIT', 0, limit or -1) or {}
  for _, m in ipairs(early) do call('XDEL', S, id(m)) end
  if #early == limit then
    call('ZREM', X, unpack(early))
  elseif #early > 0 then
    call('ZREMRANGEBYSCORE', X, '-inf', now)
  end
  -- Redis copies each payload into Lua, so the pages begin small.
  local from, count = '-', 0
  repeat
    local size = math.min(count + 1, 16)
    local pageEnd = count + size
    for _, e in ipairs(call('XRANGE', S, from, '+', 'COUNT', size)) do
      if living(e) then break end
      from, count = '(' .. e[1], count + 1
    end
  until count < pageEnd or limit and count >= limit
  if count > 0 then call('XTRIM', S, 'MAXLEN', '=', call('XLEN', S) - count) end
  return #early + count > 0
end

-- cap removes the oldest messages until at most n remain. It removes expired messages before any
-- unexpired ones.
local function cap(n)
  if call('XLEN', S) <= n then return end
  if rec.early then dropExpired() end
  call('XTRIM', S, 'MAXLEN', '=', n)
end

-- removed updates the record and cleans up S and X. It must be called after messages were removed.
-- V is the Redis key of versions.lua, and may be nil.
local function removed(V)
  local left = call('XLEN', S)
  if left == 0 then
    if rec.groups == 0 then call('DEL', S) end
    call('DEL', X)
    if V then call('DEL', V) end
    rec.early, rec.x, rec.sd, rec.rd = false, 0, 0, 0
  elseif rec.early then
    local early = call('ZCARD', X)
    if early > 2 * left + 64 then
      local first = mid(call('XRANGE', S, '-', '+', 'COUNT', 1)[1][1])
      for _, m in ipairs(call('ZRANGE', X, 0, -1)) do
        if m < first then early = early - call('ZREM', X, m) end
      end
    end
    rec.early = early > 0
  end
end

-- deleteKey removes all messages and groups. The caller must then call removed and save.
local function deleteKey()
  call('DEL', S, X, G, C)
  rec.exists, rec.whole, rec.groups = false, false, 0
end
