package instore

import (
	"log/slog"
	"testing"
	"time"

	"gopush/internal/store"
)

func TestOlderSecretWins(t *testing.T) {
	t.Parallel()
	const older, newer = "0000000000000001A", "0000000000000002A"
	for _, row := range []struct {
		own, inStore, offered, used string
		isMissing                   bool
	}{
		{own: "", inStore: newer, used: newer},
		{own: older, inStore: "", offered: older, used: older, isMissing: true},
		{own: older, inStore: newer, offered: older, used: older, isMissing: true},
		{own: older, inStore: older, used: older},
		{own: newer, inStore: older, used: older},
	} {
		s := &secrets{adopted: row.own, current: row.own}
		if got := s.isMissingFrom(store.LeaseList{Secret: row.inStore}); got != row.isMissing {
			t.Errorf("%+v: isMissingFrom() = %t", row, got)
		}
		if got := s.offerFor(row.inStore, time.Now()); got != row.offered {
			t.Errorf("%+v: offerFor() = %q", row, got)
		}
		if err := s.adopt(row.inStore, slog.New(slog.DiscardHandler)); err != nil || s.current != row.used {
			t.Errorf("%+v: adopt() = %v, and the node uses %q", row, err, s.current)
		}
	}
}
