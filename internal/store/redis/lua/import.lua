-- Stores parts of keys that are copied from another store (store.KeyPart).
--
-- KEYS: for each key, the six Redis keys of record.lua.
-- ARGV: now, since, and then a sequence of steps. Each is the name of a function in the table "steps"
--   below, followed by its arguments. The steps of a key begin with "key" and end with "save".
-- Reply: 1 for each key.

local replies = {}
local steps = {} -- the number of arguments and the function of each step
local isNew -- whether the current key has just been created, and has no stream yet

steps.key = { 5, function(last, added, from, exists, whole)
  R, S, X, G, C = unpack(KEYS, 6 * #replies + 1, 6 * #replies + 5)
  rec = nil
  load()
  isNew = not rec
  if isNew then make() end
  rec.last, rec.added, rec.since, rec.exists, rec.whole = last, added + 0, from, exists == '1', whole == '1'
end }

steps.group = { 4, function(group, last, read, consumers)
  name, isNew = group, false
  call('XGROUP', 'CREATE', S, name, id(last), 'MKSTREAM')
  put({ last = last, read = read + 0, consumers = consumers + 0 })
  rec.groups = rec.groups + 1
end }

-- The consumer belongs to the group of the last step "group".
steps.consumer = { 2, function(consumer, seen)
  call('XGROUP', 'CREATECONSUMER', S, name, consumer)
  call('HSET', C, seenField(consumer), seen)
end }

-- The last two arguments are the name and the value of the field for metadata, and may be empty.
steps.message = { 8, function(i, prev, expires, gid, form, payload, meta, size)
  if expires + 0 < rec.x then
    call('ZADD', X, expires, mid(i))
    rec.early = true
  else
    rec.x = expires + 0
  end
  local add = isNew and not rec.early and addFirst or addNext
  isNew = false
  if meta == '' then
    add(i, 'p', prev, 'x', expires, 'g', gid, 'f', form, 'v', payload)
  else
    add(i, 'p', prev, 'x', expires, 'g', gid, 'f', form, 'v', payload, meta, size)
  end
end }

steps.pending = { 5, function(i, group, consumer, delivered, count)
  call('XCLAIM', S, group, consumer, 0, i, 'TIME', delivered, 'RETRYCOUNT', count, 'FORCE', 'JUSTID')
end }

-- XCLAIM needs an entry, so the pending entries of a missing message get one for a moment.
steps.placeholder = { 1, function(i) call('XADD', S, i, 'x', 0) end }
steps.delete = { 1, function(i) call('XDEL', S, i) end }

steps.save = { 0, function()
  rec.sd, rec.rd = 0, 0 -- New Redis keys have no TTL, so save must set the TTLs.
  save()
  replies[#replies + 1] = 1
end }

local a = 3
while ARGV[a] do
  local step = steps[ARGV[a]]
  step[2](unpack(ARGV, a + 1, a + step[1]))
  a = a + 1 + step[1]
end
return replies
