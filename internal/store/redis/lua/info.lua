-- Returns the state of a key.
--
-- KEYS: as in record.lua.
-- ARGV: now, since.
-- Reply: { since } if the key has no record. Otherwise { last message ID, number of messages ever
--   added, since, kind, length of the stream, first message ID (0: none) }. The kind is 2 if the key
--   must stay whole, 1 if it exists otherwise, and else 0.

load()
if not rec then return { began() } end
local first = call('XRANGE', S, '-', '+', 'COUNT', 1)[1]
return { rec.last, rec.added, rec.since, rec.whole and 2 or rec.exists and 1 or 0, call('XLEN', S), first and mid(first[1]) or 0 }
