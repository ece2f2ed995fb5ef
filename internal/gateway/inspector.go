package gateway

import (
	"cmp"
	"context"
	"math"
	"net/netip"
	"slices"
	"time"

	"gopush/internal/gateway/records"
)

// Operators can search the open connections. Concurrent searches share one scan, which each event
// loop runs in short portions:
//
//	Find ─> scan ─┬─> loop: a portion per turn ─> best matches ─> descriptions ─┬─> merge
//	              └─> loop …                                                    ┘

// inspector is the part of a loop that describes connections to operators: in searches, and in the
// reports to package records. It owns only the report flags of each connection, conn.reportFlags.
type inspector struct{}

// Connection describes an open connection.
type Connection struct {
	Place
	Address       string    // IP:PORT of the client; "unknown" if a proxy does not report it
	User          string    // "" if the client is anonymous
	UserName      string    // see message.Identity.Name
	Protocol      string    // protocol name from NameProtocols; "" if not detected yet
	TLS           bool      // whether the client, or its proxy, uses TLS to this node
	Connected     time.Time // accurate to a second
	Keys          []string  // the first few keys and patterns that the client subscribes to
	Subscriptions int       // total number of subscriptions
	Bytes         int       // memory used by output that waits for the client to read
	MaxBytes      int       // the limit of Bytes
	Messages      int       // pending messages, not counting those of a catch-up
	// Sent is the ID of the newest message, of any key, that is known to be written to the socket.
	// It is 0 if there is none.
	Sent int64

	// Record is the current state of the subscription to Search.Key, if that is set.
	Record records.Record
}

// Place is the position of a connection in the results of a search. Results are sorted by
// descending Rank, then by ascending Number.
type Place struct {
	Rank int64
	// Number identifies the connection and is above 1. It is not reused soon, even after a restart.
	Number uint64
}

// Compare returns -1 if p sorts before q, 0 if they are equal, and +1 otherwise.
func (p Place) Compare(q Place) int {
	return cmp.Or(cmp.Compare(q.Rank, p.Rank), cmp.Compare(p.Number, q.Number))
}

// Search says which connections to find. It finds none if Limit is below 1.
type Search struct {
	Number   uint64       // only the connection with this Place.Number, with all its keys; 0 matches any
	Key      string       // only connections that subscribe to this key; "" matches any
	User     string       // only connections of this user; "" matches any
	Name     string       // only connections whose user's name contains this text; "" matches any
	Network  netip.Prefix // the client's network; an invalid prefix matches any
	Port     uint16       // the client's port; 0 matches any
	Protocol string       // see Connection.Protocol; "" matches any
	Slow     bool         // only connections with pending output
	Newest   bool         // rank by connection time instead of by pending bytes
	After    Place        // results start after this position; zero means from the beginning
	Limit    int          // maximum number of results, at most MaxFound
}

// MaxFound is the maximum number of results of a Search.
const MaxFound = 1001

// NameProtocols sets the function that names protocols for Connection.Protocol. It must be called
// before Run.
func (g *Gateway) NameProtocols(name func(p Protocol, webSocket bool) string) { g.protocolName = name }

// Find returns the connections that match s, sorted by Place. Connections that net/http serves and
// links of other nodes are not included. Find returns ErrBusy if the event loops do not finish the
// scan in time, or if too many different searches are waiting.
func (g *Gateway) Find(ctx context.Context, s Search) ([]Connection, error) {
	if s.Limit < 1 {
		return nil, nil
	}
	if s.After == (Place{}) {
		s.After.Rank = math.MaxInt64
	}
	s.Limit = min(s.Limit, MaxFound)
	sc, searchIndex := g.inspector.add(s)
	if sc == nil {
		return nil, ErrBusy
	}
	select {
	case g.inspector.running <- struct{}{}:
		if g.inspector.start(sc) {
			sc.run(g.loops, g.listeners.All())
		}
		<-g.inspector.running
	case <-sc.done:
	case <-ctx.Done():
		return nil, ctx.Err()
	}
	return sc.found[searchIndex], sc.err
}

// Disconnect closes the connection with the given Place.Number on behalf of an operator. It returns
// the first few keys that the connection subscribed to, or nil if there is no such connection.
func (g *Gateway) Disconnect(ctx context.Context, number uint64) (keys []string, err error) {
	loopIndex, id := parseNumber(number)
	if loopIndex >= len(g.loops) {
		return nil, nil
	}
	keys, ok := askLoop(ctx, g.loops[loopIndex], func(l *loop, keys chan<- []string) {
		c := l.find(id)
		if c == nil || c.isClosing() {
			keys <- nil
			return
		}
		keys <- l.inspector.firstKeys(l, c, maxKeysFound)
		l.disconnect(c, Kicked, 0)
	})
	if !ok {
		return nil, ctx.Err()
	}
	return keys, nil
}

// A connection number consists of the loop's number, id.index and id.gen, from the high bits to the
// low bits.
const (
	loopShift  = 58 // Six bits are enough for the loop's number, which is below channel.MaxSinks.
	indexShift = 32
	maxIndex   = 1<<(loopShift-indexShift) - 1
)

// numberOf returns the Place.Number of a connection, given the index of its loop and its id.
func numberOf(loopIndex int, id id) uint64 {
	return uint64(loopIndex)<<loopShift | uint64(id.index)<<indexShift | uint64(id.gen)
}

func parseNumber(number uint64) (loopIndex int, _ id) {
	return int(number >> loopShift), id{index: uint32(number >> indexShift & maxIndex), gen: uint32(number)}
}

// merge sorts the results of all loops and returns the first ones, up to the given limit.
func merge(found [][]Connection, limit int) []Connection {
	all := slices.Concat(found...)
	slices.SortFunc(all, func(a, b Connection) int { return a.Compare(b.Place) })
	return all[:min(len(all), limit)]
}
