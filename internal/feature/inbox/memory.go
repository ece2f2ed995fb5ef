package inbox

import (
	"context"
	"encoding/binary"

	"gopush/internal/base/fair"
	"gopush/internal/message"
)

// The protocols reserve memory for long answers, such as pages. Counts, marks and acknowledgements
// have short answers, but they hold an outline and all marks of a user while they work. So these
// operations reserve the following numbers of bytes themselves, for every protocol.
const (
	countBytes      = 256 << 10
	moveMarkerBytes = 1 << 20 // Moving a read marker reads each mark as a whole item.
)

// reserve waits for the working memory that a request of h needs for key.
func (s *Service) reserve(ctx context.Context, key string, h message.Holder, size int) (release func(), err error) {
	if s.cfg.ReserveWork == nil {
		return func() {}, nil
	}
	// Waiting requests are queued by user instead of by address, because a backend sends the
	// requests of many users from one address.
	var user fair.Address
	binary.BigEndian.PutUint64(user[:], s.hasher.hash(h.User)^h.Token)
	return s.cfg.ReserveWork(ctx, user, key, size)
}
