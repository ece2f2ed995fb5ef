package gateway

import (
	"slices"

	"gopush/internal/message"
)

// A blocking read with the ID $ starts at the current end of the stream. If the node does not know
// the end, it asks the store. Messages that are stored meanwhile count as new:
//
//	follow ──> ask the store ──> answer: 7
//	   ^            ^              │
//	   │            └─ 7 is stored └─ 7 is posted: it is new, although the answer includes it
//	   └─ the stream ends with 5
//
// Each message carries the ID of the previous stored message. So the first posted message shows
// where the stream ended.

// positions holds the position of a blocking read in each of its keys. A position is the message ID
// above which messages are new to the reader. Only the loop uses this struct.
type positions struct {
	// after holds the position in each key. An entry is message.LastID until the store has reported
	// the key's last ID.
	after []int64
	// since has one entry per key. If the store is being asked for the key's last ID, the entry is
	// the last ID that this node knew when the read began. Otherwise the entry is positionKnown.
	// The slice is nil if the store was not asked for any key.
	since []int64
}

// positionKnown is the value in positions.since for a key whose position is certain.
const positionKnown = -1

// startAtEnd records that the read of the ith key starts at the end of the stream. If "known" is
// true, the ID "last" is that end. Otherwise the store has to be asked, and posted messages with
// IDs above "last" are new.
func (p *positions) startAtEnd(i int, last int64, known bool) {
	if known {
		p.after[i] = last
		return
	}
	if p.since == nil {
		p.since = slices.Repeat([]int64{positionKnown}, len(p.after))
	}
	p.since[i] = last
}

// resolve returns the position in the ith key. The slice "posted" holds messages of that key that
// have just reached the loop. If the position is not certain yet, it is derived from the Prev field
// of the first new stored message in that slice.
func (p *positions) resolve(i int, posted []*message.Message) int64 {
	if p.since == nil || p.since[i] == positionKnown {
		return p.after[i]
	}
	for _, m := range posted {
		if m.Stored() && m.ID > p.since[i] {
			p.since[i] = positionKnown
			if p.after[i] == message.LastID || p.after[i] > m.Prev {
				p.after[i] = m.Prev
			}
			break
		}
	}
	return p.after[i]
}

// applyStoreResult applies the positions that the store returned. Positions derived from messages
// that were posted meanwhile take precedence.
func (p *positions) applyStoreResult(after []int64) {
	for i := range p.after {
		if p.after[i] == message.LastID {
			p.after[i] = after[i]
		}
	}
}
