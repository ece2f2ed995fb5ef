package inbox

import (
	"context"
	"encoding/binary"

	"gopush/internal/base/fair"
	"gopush/internal/message"
)

// The protocols reserve memory for long answers, such as pages. Counts, marks and acknowledgements
// have short answers, but they hold an outline and all marks of a user while they work. So they
// reserve these sizes, whichever protocol has called them.
const (
	countBytes      = 256 << 10
	moveMarkerBytes = 1 << 20 // Moving a read marker reads each mark as a whole item.
)

// reserve waits for the memory with which a request of h works in key.
func (s *Service) reserve(ctx context.Context, key string, h message.Holder, size int) (release func(), err error) {
	if s.cfg.ReserveWork == nil {
		return func() {}, nil
	}
	// Users take turns instead of addresses, because a backend asks for many users.
	var user fair.Address
	binary.BigEndian.PutUint64(user[:], s.hasher.hash(h.User)^h.Token)
	return s.cfg.ReserveWork(ctx, user, key, size)
}
