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

// KeyBounds has the message IDs that limit what is known about the history of a key.
type KeyBounds struct {
	Position int64 // A client that has all stored messages can resume from here without a gap.
	Last     int64 // This is the ID of the newest message that was ever stored, or 0.
	Since    int64 // The store knows of every message after this ID.
}
