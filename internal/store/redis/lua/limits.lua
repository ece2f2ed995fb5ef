-- setLimit sets a node's message ID limit in the hash L, unless the stored limit is higher. It
-- deletes lower limits of other nodes, which no longer matter. Otherwise the hash would keep a
-- field for every name that a node ever had, and containers keep getting new names. A running node
-- writes its next limit within seconds.
local function setLimit(L, node, limit)
  local all = redis.call('HGETALL', L)
  for i = 1, #all, 2 do
    if all[i] == node then
      if all[i + 1] >= limit then return end
    elseif all[i + 1] < limit then
      redis.call('HDEL', L, all[i])
    end
  end
  redis.call('HSET', L, node, limit)
end
