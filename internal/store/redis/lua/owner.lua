local recentOwner -- the last owner whose epoch was found to follow the latest loss

-- owned returns the epoch of the key's stored owner if that owner takes precedence over the given
-- one, and nil otherwise. Owners have the form "EPOCH NAME GENERATION". The stored owner takes
-- precedence if its epoch is later. Within one epoch, it takes precedence if it is another node, or
-- the same node in a later generation. For an owner from before the latest loss, the result is the
-- epoch that began with the loss.
local function owned(owner)
  if firstEpoch and owner ~= recentOwner then
    if match(owner, '^%d+') + 0 < firstEpoch then return firstEpoch end
    recentOwner = owner
  end
  local v = call('GET', O)
  if not fenced or not v or v == owner then return end
  -- An owner that was stored before generations were introduced has no generation.
  local epoch, name, generation = v:match('^(%d+) (%S+) ?(%d*)$')
  local its, who, ours = owner:match('^(%d+) (%S+) (%d+)$')
  epoch, its = tonumber(epoch), tonumber(its)
  if epoch > its or epoch == its and (name ~= who or (tonumber(generation) or 0) > tonumber(ours)) then return epoch end
end
