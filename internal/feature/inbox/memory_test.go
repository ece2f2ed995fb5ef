package inbox

import (
	"context"
	"errors"
	"testing"
	"time"

	"gopush/internal/base/fair"
	"gopush/internal/feature/positions"
	"gopush/internal/message"
	"gopush/internal/message/grant"
)

func TestRequestsWithShortAnswersReserveMemory(t *testing.T) {
	f := newFixture(t)
	g, h := grant.ForBackend("k"), device("ann", "")
	for want, wantReleases := range map[error]int{nil: 3, message.ErrUnavailable: 0} {
		releases := 0
		f.service.cfg.ReserveWork = func(context.Context, fair.Address, string, int) (func(), error) {
			return func() { releases++ }, want
		}
		_, ackErr := f.service.Acknowledge(t.Context(), positions.Ack{Grant: g, Holder: h})
		_, changeErr := f.service.Change(t.Context(), g, h, Change{Mute: new(forEver)})
		_, countErr := f.service.Count(t.Context(), []string{"k"}, func(string) (grant.Grant, message.Holder, error) { return g, h, nil })
		if !errors.Is(ackErr, want) || !errors.Is(changeErr, want) || !errors.Is(countErr, want) || releases != wantReleases {
			t.Errorf("got %v, %v, %v and %d releases, want %v and %d", ackErr, changeErr, countErr, releases, want, wantReleases)
		}
	}
}

func TestListCountsMarksWithoutKeepingThem(t *testing.T) {
	f := newFixture(t)
	f.push("k", time.Hour, "", "", "", "")
	f.expectAck(device("ann", ""), 3, 3, 1)
	if _, err := f.service.Change(t.Context(), grant.ForBackend("k"), device("ann", ""), Change{Mark: "unread", IDs: []ID{1}}); err != nil {
		t.Fatal(err)
	}
	receipts, _, err := f.service.List(t.Context(), positions.Query{Key: "k"})
	if err != nil || receipts[0].Unread != 2 || receipts[0].MoreUnread || receipts[0].Marks != nil {
		t.Errorf("List = %+v, %v; want exactly 2 unread, and no marks", receipts, err)
	}
}
