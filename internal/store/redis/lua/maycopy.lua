-- Checks whether compact.lua can use the command COPY.
--
-- KEYS: any Redis key that gopush uses.
-- Reply: 1 if the command exists and the calling Redis user may run it, otherwise 0.

return isCopyAllowed(KEYS[1], KEYS[1]) and 1 or 0
