package records

import (
	"context"
	"net/netip"
	"time"
)

// Read describes a request with which a client read the history of a key.
type Read struct {
	Node       string         `json:"node"`
	Time       time.Time      `json:"time"`
	Connection uint64         `json:"connection"` // as in Record; 0 for an HTTP request
	Address    netip.AddrPort `json:"address"`
	Protocol   string         `json:"speaks"`
	User       string         `json:"user,omitempty"` // as in Record
	// The answer contained all messages that were stored at that time with IDs from First to Last.
	First int64 `json:"first"`
	Last  int64 `json:"last"`
}

// AddRead records that a client has read consecutive stored messages of key. The arguments "first"
// and "last" are the IDs at the two ends of the answer, in any order. If s is nil, AddRead does
// nothing.
func (s *Store) AddRead(c *Connection, key string, first, last int64) {
	if s == nil {
		return
	}
	s.add(&entry{
		name: nameOfReads(key), kind: kindRead, connection: c.ID, protocol: indexOf(protocols, c.Protocol), address: c.Address,
		user: UserOf(c.User), startID: min(first, last), sent: max(first, last),
	})
}

// FindReads returns the newest reads of the history of q.Key, oldest first. It fails if ctx ends
// or the store is closed.
func (s *Store) FindReads(ctx context.Context, q Query) (found []Read, err error) {
	name := nameOfReads(q.Key)
	all, _, err := s.readEntries(ctx, filter{user: q.User}, []uint64{name})
	if err != nil {
		return nil, err
	}
	entries := all[name]
	for i := max(0, len(entries)-q.Limit); i < len(entries); i++ {
		e := &entries[i]
		found = append(found, Read{
			Time: time.UnixMilli(e.at).UTC(), Connection: e.connection, Address: e.address, Protocol: valueAt(protocols, e.protocol),
			User: e.user, First: e.startID, Last: e.sent,
		})
	}
	return found, nil
}
