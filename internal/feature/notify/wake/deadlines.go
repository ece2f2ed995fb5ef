package wake

import (
	"cmp"
	"context"
	"encoding/binary"
	"errors"
	"math/rand/v2"
	"slices"
	"time"

	"gopush/internal/base/promise"
	"gopush/internal/feature/jobs"
	"gopush/internal/message"
	"gopush/internal/store"
)

// DeadlineSet holds the deadlines, as a queue of package jobs.
const DeadlineSet = "wake:deadlines"

// sortable encodes n in 8 bytes whose byte order is the order of the numbers. n must not be
// negative.
func sortable(n int64) string { return string(binary.BigEndian.AppendUint64(nil, uint64(n))) }

// maxItemDeadlines is the maximum number of deadlines in one store item. That many fit into an item
// even if all their keys have the maximum length.
const maxItemDeadlines = 512

// SaveDeadlines stores the deadlines of messages that are about to be appended. Their delays begin
// now. Deadlines with the same delay share items, so a batch usually costs one small write.
// SaveDeadlines may reorder the slice.
func (s *Service) SaveDeadlines(ctx context.Context, deadlines []message.Deadline) error {
	return s.cfg.Store.PutItems(ctx, s.ToItems(deadlines))
}

// ToItems returns the items that SaveDeadlines stores, for a caller that stores them itself.
func (s *Service) ToItems(deadlines []message.Deadline) []store.Item {
	now := s.cfg.Now()
	s.Stats.Deadlines.Add(int64(len(deadlines)))
	compare := func(a, b message.Deadline) int {
		return cmp.Or(cmp.Compare(a.Delay, b.Delay), cmp.Compare(a.Priority, b.Priority))
	}
	slices.SortFunc(deadlines, compare)
	var items []store.Item
	for len(deadlines) > 0 {
		n, first := 1, deadlines[0]
		for n < min(len(deadlines), maxItemDeadlines) && compare(deadlines[n], first) == 0 {
			n++
		}
		items = append(items, deadlineItem(now.Add(first.Delay), first.Priority, 0, deadlines[:n]))
		deadlines = deadlines[n:]
	}
	if !promise.WakeUps.IsKept() {
		time.AfterFunc(jobs.Millis.Due(items[0].Name).Sub(now), func() { _ = s.cfg.Store.PutItems(context.Background(), items) })
		return nil
	}
	return items
}

// deadlineItem returns a store item that holds the given deadlines and is due at the given time.
// The argument "misses" says how often the leader has already looked for their messages without
// finding them.
func deadlineItem(due time.Time, priority message.Priority, misses int, deadlines []message.Deadline) store.Item {
	name := jobs.Millis.Prefix(due.Add(time.Millisecond)) + sortable(rand.Int64())
	switch priority {
	case message.Low:
		name += "c"
	case message.SmallBulk:
		name += "b"
	case message.High:
		name = name[:plainNameBytes-1]
	}
	return store.Item{Set: DeadlineSet, Name: name, Value: encodeDeadlines(misses, deadlines)}
}

// The name of an item is its time and a random number, and its length shows the priority. With the
// normal priority, it has plainNameBytes bytes. A campaign appends "c", and small bulk work appends
// "b". With a high priority, the name is one byte shorter.
const plainNameBytes = 16

// priorityOf returns the priority of the deadlines in an item.
func priorityOf(it *store.Item) message.Priority {
	switch n := len(it.Name); {
	case n < plainNameBytes:
		return message.High
	case n == plainNameBytes:
		return message.Normal
	case it.Name[n-1] == 'c':
		return message.Low
	}
	return message.SmallBulk
}

// A wake-up may be late by its wake_after divided by patienceDivisor, unless it is urgent or its
// wake_after is below minPatientDelay.
const (
	patienceDivisor = 30
	minPatientDelay = 10 * time.Second
)

// patienceOf implements jobs.Queue.Patience. Bulk work does not wait, because it fills its passes.
func patienceOf(it *store.Item) time.Duration {
	if priorityOf(it) != message.Normal {
		return 0
	}
	// The deadlines of an item have one delay, unless they are being tried again.
	misses, deadlines, _ := decodeDeadlines(it.Value)
	if misses > 0 || len(deadlines) == 0 || deadlines[0].Delay < minPatientDelay {
		return 0
	}
	return deadlines[0].Delay / patienceDivisor
}

// deadlineFormat is the first byte of the value of a store item with deadlines. The second byte
// says how often their messages were not found. The deadlines follow, each as its message ID in 8
// bytes, its delay in milliseconds as a varint, the length of its key in one byte, and the key.
const deadlineFormat = 1

var errMalformed = errors.New("malformed or unknown format")

func encodeDeadlines(misses int, deadlines []message.Deadline) []byte {
	b := make([]byte, 0, 2+len(deadlines)*(16+len(deadlines[0].Key)))
	b = append(b, deadlineFormat, byte(misses))
	for _, d := range deadlines {
		b = binary.BigEndian.AppendUint64(b, uint64(d.ID))
		b = binary.AppendUvarint(b, uint64(d.Delay.Milliseconds()))
		b = append(append(b, byte(len(d.Key))), d.Key...)
	}
	return b
}

func decodeDeadlines(b []byte) (misses int, deadlines []message.Deadline, err error) {
	if len(b) < 2 || b[0] != deadlineFormat {
		return 0, nil, errMalformed
	}
	for misses, b = int(b[1]), b[2:]; len(b) > 0; {
		if len(b) < 8 {
			return 0, nil, errMalformed
		}
		id := int64(binary.BigEndian.Uint64(b))
		delay, n := binary.Uvarint(b[8:])
		b = b[8+max(n, 0):]
		if n <= 0 || len(b) == 0 || int(b[0]) >= len(b) {
			return 0, nil, errMalformed
		}
		end := 1 + int(b[0])
		deadlines = append(deadlines, message.Deadline{Key: string(b[1:end]), ID: id, Delay: time.Duration(delay) * time.Millisecond})
		b = b[end:]
	}
	return misses, deadlines, nil
}
