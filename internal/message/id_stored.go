package message

import "math"

// StoredID returns the ID under which a message is stored, given the ID with which a client
// received it. The two IDs differ only if the message was delivered by comet, the connection server
// of gopush-cluster. Comet's IDs need not be multiples of IDStep, and the message is stored under
// the next multiple.
//
// Use StoredID only where comet servers can exist. Elsewhere, a program may ask for the messages
// after ID x-1 in order to get the message x. Rounding x-1 up to x would skip that message.
func StoredID(id int64) int64 {
	if id > math.MaxInt64-IDStep {
		return id
	}
	return roundUpToID(id)
}
