package link

import (
	"errors"
	"fmt"
)

// CheckPeers returns an error if any peer is unreachable. The error names the first unreachable
// peer and the reason. A missing link matters because messages that are not stored can reach this
// node's subscribers only over a link.
func (ls *Links) CheckPeers() error {
	self, count, first := ls.cfg.Self().Name, 0, error(nil)
	for _, l := range ls.All() {
		if err := l.Err(); l.name != self && !l.Up() && err != nil {
			if count++; first == nil {
				first = fmt.Errorf("no link to node %s: %w", l.name, err)
			}
		}
	}
	if count > 1 {
		return fmt.Errorf("%w; and none to %d more", first, count-1)
	}
	return first
}

// HasFailed reports whether the link has broken or could not be established. It is false during the
// first attempt to reach a new peer, which the timeouts for dialling and for the handshake limit.
func (l *Link) HasFailed() bool {
	err := l.Err()
	return err != nil && !errors.Is(err, errNotLinkedYet)
}
