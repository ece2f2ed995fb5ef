package command

import (
	"context"
	"math/rand/v2"
	"strconv"
	"sync"

	"gopush/internal/message"
)

const (
	// maxCursors is the maximum number of remembered SCAN positions. When it is reached, the older
	// half is dropped, and clients that hold such a cursor must start again.
	maxCursors = 4096
	// maxScanned is the maximum number of keys that one SCAN examines.
	maxScanned = 10_000
)

// scanCursors maps numeric SCAN cursors to positions in the store's key order. All connections
// share it, so that a scan can continue on any connection.
type scanCursors struct {
	mu        sync.Mutex
	first     uint64   // the number of the oldest remembered cursor
	positions []string // positions[i] belongs to the cursor with the number first+i
}

// newScanCursors returns an empty table of cursors. Its numbering starts at a random value, so that
// a cursor from another process is unlikely to be accepted.
func newScanCursors() *scanCursors {
	return &scanCursors{first: 1 + rand.Uint64N(1<<52)}
}

// put remembers a position in the store's key order, and returns a new SCAN cursor number for it.
func (c *scanCursors) put(at string) uint64 {
	c.mu.Lock()
	defer c.mu.Unlock()
	if len(c.positions) == maxCursors {
		c.positions = append(c.positions[:0], c.positions[maxCursors/2:]...)
		c.first += maxCursors / 2
	}
	c.positions = append(c.positions, at)
	return c.first + uint64(len(c.positions)-1)
}

// find returns the position for a cursor number. Cursor 0 is the beginning.
func (c *scanCursors) find(number uint64) (at string, found bool) {
	if number == 0 {
		return "", true
	}
	c.mu.Lock()
	defer c.mu.Unlock()
	if number < c.first || number-c.first >= uint64(len(c.positions)) {
		return "", false
	}
	return c.positions[number-c.first], true
}

// scanOptions holds the options of SCAN.
type scanOptions struct {
	count          int
	match          bool // return only keys that match pattern
	pattern        string
	matchesNothing bool // TYPE names a type other than stream, so no key matches
}

// scan is SCAN cursor [MATCH pattern] [COUNT n] [TYPE type].
func scan(c *call) {
	number, err := strconv.ParseUint(string(c.args[1]), 10, 64)
	at, found := c.server.scanCursors.find(number)
	if err != nil || !found {
		c.error("ERR invalid cursor")
		return
	}
	s, ok := c.parseScanOptions(c.args[2:])
	if !ok {
		return
	}
	server := c.server
	c.schedule(func(ctx context.Context, r *reply) {
		keys, next, err := server.cfg.Keys.Keys(ctx, "", at, s.count)
		if err != nil {
			r.errorReply(err)
			return
		}
		r.array(2)
		if next == "" {
			r.text("0")
		} else {
			r.text(strconv.FormatUint(server.scanCursors.put(next), 10))
		}
		r.strings(s.filter(keys))
	})
}

func (c *call) parseScanOptions(options [][]byte) (s scanOptions, ok bool) {
	s.count = 10
	for ; len(options) > 1; options = options[2:] {
		switch value := options[1]; {
		case equalFold(options[0], "COUNT"):
			n, err := strconv.ParseInt(string(value), 10, 64)
			if err != nil {
				c.error(textNotInt)
				return s, false
			}
			if n < 1 {
				c.syntaxError()
				return s, false
			}
			s.count = int(min(n, maxScanned))
		case equalFold(options[0], "MATCH"):
			s.match, s.pattern = true, string(value)
		case equalFold(options[0], "TYPE"):
			s.matchesNothing = !equalFold(value, "stream")
		default:
			c.syntaxError()
			return s, false
		}
	}
	if len(options) > 0 {
		c.syntaxError()
		return s, false
	}
	return s, true
}

// filter filters keys in place according to the options.
func (s *scanOptions) filter(keys []string) []string {
	chosen := keys[:0]
	for _, key := range keys {
		if !s.matchesNothing && (!s.match || message.Match(s.pattern, key)) {
			chosen = append(chosen, key)
		}
	}
	return chosen
}
