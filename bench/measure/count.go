package measure

import (
	"fmt"
	"slices"
)

// stream is a key or a Redis stream, and the number of messages that it must have.
type stream struct {
	name     string
	messages int
}

// compare compares found with the expected number of messages. It counts missing messages as lost,
// and extra messages as duplicated.
func (s stream) compare(found int) Tally {
	return Tally{Received: found, Lost: max(0, s.messages-found), Duplicated: max(0, found-s.messages)}
}

// countStreams asks a Redis server or a node for the length of each stream, and compares it with
// the expected number of messages.
func countStreams(address string, streams []stream) (tally Tally, err error) {
	var w streamWriter
	conn, err := newPublisher(address, w, 1)
	if err != nil {
		return tally, err
	}
	defer conn.close()
	for batch := range slices.Chunk(streams, 500) {
		var requests []byte
		for _, want := range batch {
			requests = w.appendCountRequest(requests, want.name)
		}
		for _, want := range batch {
			var got int
			err := conn.call(requests, func(buf []byte) (n int, err error) {
				got, n, err = w.parseCount(buf)
				return n, err
			})
			if err != nil {
				return tally, fmt.Errorf("XLEN %s: %w", want.name, err)
			}
			requests = nil // The first call has sent the whole batch.
			tally.add(want.compare(got))
		}
	}
	return tally, nil
}

// A storedCounter compares what the server at address has stored with the expected numbers.
type storedCounter func(address string, streams []stream) (Tally, error)

// storedCounterOf returns nil unless s stores messages that its subscribers cannot ask for.
func storedCounterOf(s subject) storedCounter {
	if p, ok := s.(*peer); ok {
		return p.countStored
	}
	return nil
}
