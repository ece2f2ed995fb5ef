package send

import (
	"context"
	"encoding/json"
	"testing"
	"time"

	"gopush/internal/feature/jobs"
	"gopush/internal/feature/notify/provider"
)

func TestRefusalInAReceiptLosesNoOtherMessage(t *testing.T) {
	simulate(t, "", func(ctx context.Context, f *fixture) {
		f.answerWith(func(n *provider.Notification) (a provider.Answer) {
			if string(n.Message.Payload) == "invalid" {
				a.Outcome, a.Ticket = provider.Accepted, "1"
			}
			return a
		})
		f.addPhone("ann")
		f.wake(f.push("room", "wanted"), "ann")
		f.wake(f.push("room", "invalid"), "ann")
		f.start(f.cfg.Jobs.Run)
		f.expectAfter(time.Second)

		items, err := f.ListItems(ctx, ticketSet("expo"), "", "", 0)
		f.must(err)
		var sent ticket
		f.must(json.Unmarshal(items[0].Value, &sent))
		q, page := f.appQueue("expo"), jobs.NewPage(items)
		refusal := sent.reopen(q, page.Jobs[0], provider.Answer{Outcome: provider.Refused})
		f.must(q.handleFailedReceipts(ctx, page, []failedReceipt{refusal}))
		_, err = jobs.Save(ctx, f, page.Jobs)
		f.must(err)
		f.expectAfter(time.Minute, "wanted")
	})
}
