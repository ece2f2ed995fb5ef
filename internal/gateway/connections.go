package gateway

import (
	"cmp"
	"context"
	"math"
	"net/netip"
	"slices"
	"time"

	"gopush/internal/records"
)

// Operators look for connections. All who ask at the same time share one look at them, which event loops take in slices:
//
//	Find ─> scan: searches ─┬─> loop: a slice each turn ─> the best of each search ─> described ─┬─> merged
//	                        └─> loop …                                                            ┘

// Connection describes an open connection.
type Connection struct {
	Place
	Address       string    // IP:PORT of the client; "unknown" if a proxy does not tell it
	Speaks        string    // what NameProtocols says; "": it has not sent enough to know
	TLS           bool      // between the client, or its proxy, and this node
	Connected     time.Time // to the second
	Keys          []string  // keys and patterns that it subscribes to: the first few
	Subscriptions int       // how many there are
	Bytes         int       // that wait for the client to read, as they take memory
	Messages      int       // that wait; those that it reads to catch up do not count
	Sent          int64     // the newest message of any key that the client's socket is known to have taken; 0: none

	// If Search.Key is set, what a record of package records has, as of now.
	Record records.Record
}

// Place is where a connection is in the order of a search: the highest rank comes first, then the lowest number.
type Place struct {
	Rank   int64
	Number uint64 // finds the connection again. It is not used again soon, nor after a restart. Above 1
}

// Compare returns below 0 if p comes before q.
func (p Place) Compare(q Place) int {
	return cmp.Or(cmp.Compare(q.Rank, p.Rank), cmp.Compare(p.Number, q.Number))
}

// Search says which connections to find. Its zero value finds none: set Limit.
type Search struct {
	Key     string       // that they subscribe to; "": any
	Network netip.Prefix // that the client is in; not valid: any
	Port    uint16       // of the client; 0: any
	Speaks  string       // see Connection; "": anything
	Slow    bool         // only those for which something waits
	Newest  bool         // the newest have the highest rank, not those for which most bytes wait
	After   Place        // only those behind this place; zero: from the beginning
	Limit   int          // how many, at most MaxFound
}

// MaxFound is the most that a Search finds.
const MaxFound = 1001

// NameProtocols has the protocols of connections named in Connection.Speaks. It is called before Run.
func (g *Gateway) NameProtocols(name func(p Protocol, webSocket bool) string) { g.naming = name }

// Find returns the connections of s in their order. Those that net/http has, or that belong to other nodes, are not among them. It fails with ErrBusy
// if the event loops have no time for it, or too many callers ask for different things.
func (g *Gateway) Find(ctx context.Context, s Search) ([]Connection, error) {
	if s.After == (Place{}) {
		s.After.Rank = math.MaxInt64
	}
	s.Limit = min(s.Limit, MaxFound)
	sc, nth := g.scans.join(s)
	if sc == nil {
		return nil, ErrBusy
	}
	select {
	case g.scans.turn <- struct{}{}:
		if g.scans.begin(sc) {
			g.scan(sc)
		}
		<-g.scans.turn
	case <-sc.ended:
	case <-ctx.Done():
		return nil, ctx.Err()
	}
	return sc.found[nth], sc.err
}

// Disconnect closes the connection with a number, as an operator has asked for. It returns the first keys that it subscribed to; nil: it was not there.
func (g *Gateway) Disconnect(ctx context.Context, number uint64) (keys []string, err error) {
	nth, id := parseNumber(number)
	if nth >= len(g.loops) {
		return nil, nil
	}
	keys, ok := ask(ctx, g.loops[nth], func(l *loop, keys chan<- []string) {
		c := l.find(id)
		if c == nil || c.closing() {
			keys <- nil
			return
		}
		keys <- l.firstKeys(c)
		l.dismiss(c, Kicked, 0)
	})
	if !ok {
		return nil, ctx.Err()
	}
	return keys, nil
}

// Parts of a number: that of the loop above that of the place above that of the connection.
const (
	loopShift  = 58 // there are at most channel.MaxSinks, which is 64
	indexShift = 32
	maxIndex   = 1<<(loopShift-indexShift) - 1
)

// numberOf returns Place.Number of the connection with id in the nth loop.
func numberOf(nth int, id id) uint64 {
	return uint64(nth)<<loopShift | uint64(id.index)<<indexShift | uint64(id.gen)
}

func parseNumber(number uint64) (nth int, _ id) {
	return int(number >> loopShift), id{index: uint32(number >> indexShift & maxIndex), gen: uint32(number)}
}

// merge returns the first connections of all loops together.
func merge(found [][]Connection, limit int) []Connection {
	all := slices.Concat(found...)
	slices.SortFunc(all, func(a, b Connection) int { return a.Compare(b.Place) })
	return all[:min(len(all), limit)]
}
