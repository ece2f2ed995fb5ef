package message

import "math"

// StoredID returns the ID under which a message is stored, given the ID with which a client
// received it. The two differ only if a comet process of gopush-cluster delivered the message. Its
// IDs need not be multiples of IDStep, and the message is stored under the next multiple.
//
// Use StoredID only where comet processes can exist. Elsewhere, a program that asks for the
// messages after an ID minus 1 expects to get the message with that ID, which the rounding would
// skip.
func StoredID(id int64) int64 {
	if id > math.MaxInt64-IDStep {
		return id
	}
	return (id + IDStep - 1) &^ (IDStep - 1)
}
