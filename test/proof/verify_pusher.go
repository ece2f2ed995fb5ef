package proof

import "slices"

// addMissingIDs gives each event that a Pusher client has received without an ID the ID under which
// its push was observed elsewhere, so that the other checks apply. It drops the deliveries whose ID
// nobody knows, and those of unstored messages, for which the client has no guarantee.
func (c *keyChecker) addMissingIDs(sub *subscriber) {
	ids := map[int32]int64{}
	for _, id := range c.storedPushIDs {
		ids[int32(c.observed[id].number)] = id
	}
	for i, e := range sub.events {
		if e.kind == eventMessage && e.id == 0 {
			sub.events[i].id = ids[e.number]
		}
	}
	sub.events = slices.DeleteFunc(sub.events, func(e event) bool {
		return e.kind == eventMessage && (e.id == 0 || e.number < 0 || !c.key.pushes[e.number].stored)
	})
}
