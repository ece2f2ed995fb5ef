package message

// HasGap reports whether a stored message is missing before or between the given messages. Each
// message names its stored predecessor in Prev, so there is a gap if Prev is higher than the ID of
// the preceding message in the slice. The first message is compared with the argument "from", the
// last ID that the caller already has.
func HasGap(found []Message, from int64) bool {
	for i := range found {
		if found[i].Prev > from {
			return true
		}
		from = found[i].ID
	}
	return false
}
