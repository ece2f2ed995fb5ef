package send

import (
	"errors"
	"log/slog"
	"testing"

	"gopush/internal/feature/notify/provider"
)

func TestTicketsDoNotHideFailedReceipts(t *testing.T) {
	t.Parallel()
	h := health{log: slog.New(slog.DiscardHandler)}
	for range minRefusals {
		h.note(provider.Answer{Outcome: provider.Failed, Err: errors.New("InvalidCredentials"), IsMismatch: true, IsReceipt: true}, 0)
		h.note(provider.Answer{Outcome: provider.Accepted, Ticket: "1"}, 0)
	}
	if h.err() == nil {
		t.Error("the service counts as healthy although all its receipts have failed")
	}
	h.note(provider.Answer{Outcome: provider.Accepted, IsReceipt: true}, 0)
	if h.err() != nil {
		t.Errorf("after a good receipt, the error is %v", h.err())
	}
}
