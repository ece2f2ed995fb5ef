-- Returns the state of a key.
--
-- KEYS: as in record.lua.
-- ARGV: now, since.
-- Reply: { since } if the key has no record. Otherwise { last message ID, number of messages ever
--   added, since, 1 if the key exists or else 0, length of the stream, first message ID (0: none)
--   }.

load()
if not rec then return { began() } end
local first = call('XRANGE', S, '-', '+', 'COUNT', 1)[1]
return { rec.last, rec.added, rec.since, rec.exists and 1 or 0, call('XLEN', S), first and mid(first[1]) or 0 }
