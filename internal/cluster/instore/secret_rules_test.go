package instore

import (
	"log/slog"
	"strings"
	"testing"
	"time"

	"gopush/internal/store"
)

func TestOlderSecretWins(t *testing.T) {
	t.Parallel()
	const older, newer = "0000000000000001A", "0000000000000002A"
	for _, row := range []struct {
		own, inStore, offered, used string
		isMissing, isLogged         bool
	}{
		{own: "", inStore: newer, used: newer},
		{own: older, inStore: "", offered: older, used: older, isMissing: true},
		{own: older, inStore: newer, offered: older, used: older, isMissing: true},
		{own: older, inStore: older, used: older},
		{own: newer, inStore: older, used: older, isLogged: true},
	} {
		s := &secrets{adopted: row.own, current: row.own}
		if got := s.isMissingFrom(store.LeaseList{Secret: row.inStore}); got != row.isMissing {
			t.Errorf("%+v: isMissingFrom() = %t", row, got)
		}
		if got := s.offerFor(row.inStore, time.Now()); got != row.offered {
			t.Errorf("%+v: offerFor() = %q", row, got)
		}
		var log strings.Builder
		if err := s.adopt(row.inStore, slog.New(slog.NewTextHandler(&log, nil))); err != nil || s.current != row.used {
			t.Errorf("%+v: adopt() = %v, and the node uses %q", row, err, s.current)
		}
		if got := log.Len() > 0; got != row.isLogged {
			t.Errorf("%+v: adopt() logs %q", row, log.String())
		}
	}
}
