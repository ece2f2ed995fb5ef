-- Redis reserves stream-node-max-bytes, by default 4 kB, for the first entries of a stream. Most
-- keys have only a few short messages, so that would be most of their memory. A copy of a stream
-- has no such reserve, and grows as needed.

-- isCopyAllowed reports whether the Redis user may copy the Redis key "from" to "to". While a slot
-- is moving, migrationPrelude hides redis.acl_check_cmd, so the answer is false.
local function isCopyAllowed(from, to)
  local ok, allowed = pcall(redis.acl_check_cmd, 'COPY', from, to)
  return ok and allowed or false
end

local mayCopy -- whether addFirst uses COPY; nil until that has been checked

-- addFirst creates the stream S with one entry, given as the arguments of XADD after the key. It
-- borrows the name of the sorted set X for a temporary stream, and copies that stream to S. So
-- neither S nor X may exist.
local function addFirst(...)
  if mayCopy == nil then mayCopy = isCopyAllowed(X, S) end
  if mayCopy then
    call('XADD', X, ...)
    mayCopy = redis.pcall('COPY', X, S) == 1
    call('DEL', X)
  end
  if not mayCopy then call('XADD', S, ...) end
end

-- addNext adds an entry to the stream S. It takes the same arguments as addFirst.
local function addNext(...) call('XADD', S, ...) end
