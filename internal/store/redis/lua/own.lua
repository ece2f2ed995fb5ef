-- Takes or renews the ownership of a key. On success, the script continues with info.lua.
--
-- KEYS: as in record.lua.
-- ARGV: now, since, the owner as "EPOCH NAME GENERATION".
-- Reply: { -1, epoch of the current owner } if the claim is refused, otherwise the reply of
--   info.lua.

local epoch = owned(ARGV[3])
if epoch then return { -1, epoch } end
if call('GET', O) ~= ARGV[3] or call('PTTL', O) < 7 * DAY / 2 then
  call('SET', O, ARGV[3], 'PX', 7 * DAY)
end
