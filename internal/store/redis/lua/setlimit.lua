-- Raises the message ID limit of a node.
--
-- KEYS: a hash of the message ID limits by node.
-- ARGV: the node, and the limit as 19 digits.
-- Reply: 1.

setLimit(KEYS[1], ARGV[1], ARGV[2])
return 1
