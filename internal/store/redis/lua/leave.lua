-- Removes the announcement of a process that is stopping. If nodes of the other kind are waiting,
-- the announcement stays until it expires: the process may only be restarting, and those nodes must
-- not take its place.
--
-- KEYS: as in announce.lua.
-- ARGV: the ID and the kind of the process.
-- Reply: 1 if the announcement was removed, otherwise 0.

for _, other in ipairs(redis.call('HVALS', KEYS[1])) do
  local kind, state = other:match('^%d+ %d+ (%a+) (%a+) ')
  if kind ~= ARGV[2] and state == 'waits' then return 0 end
end
return redis.call('HDEL', KEYS[1], ARGV[1])
