-- Lists the groups of a key.
--
-- KEYS: as in record.lua.
-- ARGV: now, since, a group (which is ignored), and store.MaxCounted. If the last one is empty, the
-- script reads no messages, and the reply lists no stream IDs.
-- Reply: NOKEY if the key does not exist. Otherwise OK, followed by:
--   - the key's last message ID, the reply of XINFO GROUPS, and the contents of G
--   - the number of messages, including expired ones
--   - behind: the highest position of a group that is far behind (store.Info.IsFarBehind), or -1
--   - the stream IDs of all messages up to that position
--   - the stream IDs of the unexpired messages after the lowest position that is above behind

-- listIDs returns the IDs of the entries in a range of S. If isWanted is not nil, it selects them.
local function listIDs(from, to, isWanted)
  local ids = {}
  while true do
    local page = call('XRANGE', S, from, to, 'COUNT', 64)
    for _, e in ipairs(page) do
      if not isWanted or isWanted(e) then ids[#ids + 1] = e[1] end
    end
    if #page < 64 then return ids end
    from = '(' .. page[64][1]
  end
end

load()
if not rec or not rec.exists then return { 'NOKEY' } end
if rec.groups == 0 then return { 'OK', rec.last, {}, {}, 0, '-1', {}, {} } end
local groups, length, behind = call('HGETALL', G), call('XLEN', S), nil
if ARGV[4] == '' then return { 'OK', rec.last, call('XINFO', 'GROUPS', S), groups, length, '-1', {}, {} } end

if length > tonumber(ARGV[4]) then
  local first = mid(call('XRANGE', S, '-', '+', 'COUNT', 1)[1][1])
  for i = 2, #groups, 2 do
    local last, read = groups[i]:match('^(%d+) (%-?%d+)')
    local isFarBehind = last < first or tonumber(read) >= 0 and 2 * (rec.added - read) > length
    if isFarBehind and (not behind or last > behind) then behind = last end
  end
end

local from = rec.last
for i = 2, #groups, 2 do
  local last = groups[i]:sub(1, 19)
  if last < from and (not behind or last > behind) then from = last end
end

local delivered = behind and listIDs('-', id(behind)) or {}
local unread = from < rec.last and listIDs('(' .. id(from), '+', living) or {}
return { 'OK', rec.last, call('XINFO', 'GROUPS', S), groups, length, behind or '-1', delivered, unread }
