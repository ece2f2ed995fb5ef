-- Checks which commands the calling Redis user may run.
--
-- KEYS: any Redis key that gopush uses.
-- ARGV: one argument per command, with its name, its subcommand if any, and the minimum number of
--   words that it takes.
-- Reply: the commands that the user may not run.
--
-- Each command is padded to its minimum length, because later versions of Redis refuse to check a
-- command with too few words, and Valkey 9.1 crashes.

local missing = {}
for _, command in ipairs(ARGV) do
  local name, least = command:match('^(.*) (%d+)$')
  local words = {}
  for word in name:gmatch('%S+') do words[#words + 1] = word end
  if #words < tonumber(least) then words[#words + 1] = KEYS[1] end
  while #words < tonumber(least) do words[#words + 1] = '0' end
  if not redis.acl_check_cmd(unpack(words)) then missing[#missing + 1] = name end
end
return missing
