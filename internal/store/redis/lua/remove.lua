-- dropExpired removes all expired messages. Messages that are not in X expire in stream order. So
-- once the expired messages in X are removed, all other expired messages are at the start of the
-- stream.
local function dropExpired()
  if rec.early then
    for _, m in ipairs(call('ZRANGEBYSCORE', X, '-inf', now)) do call('XDEL', S, id(m)) end
    call('ZREMRANGEBYSCORE', X, '-inf', now)
  end
  local from, dropped = '-', false
  while true do
    local page = call('XRANGE', S, from, '+', 'COUNT', 16)
    for _, e in ipairs(page) do
      if living(e) then
        if dropped then call('XTRIM', S, 'MINID', '=', e[1]) end
        return
      end
      dropped = true
    end
    if #page < 16 then
      if dropped then call('XTRIM', S, 'MAXLEN', '=', 0) end
      return
    end
    from = '(' .. page[16][1]
  end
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
