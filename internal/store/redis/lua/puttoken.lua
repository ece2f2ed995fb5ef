-- Stores a token.
--
-- KEYS: as in token.lua.
-- ARGV: as in token.lua, then the token's lifetime and its expiry time.
-- Reply: 1.

put(ARGV[3], tonumber(ARGV[4]))
return 1
