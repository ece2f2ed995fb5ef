-- Restarts the lifetime of a token. The expiry time never moves backward.
--
-- KEYS: as in token.lua.
-- ARGV: as in token.lua, then the time at which the lifetime restarts.
-- Reply: 1 if the token exists, otherwise 0.

local token = call('HGET', T, hash)
if not token then return 0 end
local lifetime, before = token:match('^(%-?%d+) (%-?%d+)$')
local expires = tonumber(ARGV[3]) + math.floor(tonumber(lifetime) / 1000000)
if expires > tonumber(before) then put(lifetime, expires) end
return 1
