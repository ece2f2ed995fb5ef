package webpush

import (
	"context"
	"encoding/json"
	"fmt"
	"time"

	"gopush/internal/access/quota"
	"gopush/internal/base/sleep"
	"gopush/internal/feature/events"
	"gopush/internal/feature/notify/provider"
	"gopush/internal/peers"
	"gopush/internal/store"
)

// A ticket is a job that Expo has accepted. Only its receipt tells later whether Apple or Google has
// accepted it too. The tickets of an app are stored in the order in which their receipts are due.
type ticket struct {
	ID   string    `json:"id"`
	Sent time.Time `json:"sent"`
	Job  job       `json:"job"`
}

// receiptKeep is how long Expo keeps a receipt.
const receiptKeep = 24 * time.Hour

func ticketSet(app *provider.App) string { return "phones:tickets:" + app.Name }

func (t *ticket) item(app *provider.App) store.Item {
	value, _ := json.Marshal(t) // A ticket can always be encoded.
	return store.Item{Set: ticketSet(app), Name: timeName(time.Now().Add(app.ReceiptDelay)) + " " + t.ID, Value: value, Expires: t.Sent.Add(receiptKeep)}
}

// ticketItems returns the item for the ticket in an answer, if there is one.
func (s *Service) ticketItems(j *job, sub *subscription, a provider.Answer) []store.Item {
	app := s.findApp(sub.App)
	if a.Ticket == "" || app == nil {
		return nil
	}
	it := (&ticket{ID: a.Ticket, Sent: time.Now(), Job: *j}).item(app)
	s.cfg.Quota.Charge(sub.Credential.payer(), quota.Timed(quota.WebPush, j.Key, len(it.Name)+len(it.Value), app.ReceiptDelay))
	return []store.Item{it}
}

// runTickets reads the receipts of the app of q while this node is the leader, until ctx ends.
func (s *Service) runTickets(ctx context.Context, q *queue) {
	if q.browsers != nil {
		return
	}
	peers.Lead(ctx, s.cfg.Nodes, events.Key, peers.Duty{
		Work: func(ctx context.Context) time.Duration {
			app := s.findApp(q.service.name)
			if app == nil || app.Service != "expo" {
				return pollInterval
			}
			switch count, err := s.checkTickets(ctx, q, app); {
			case err != nil:
				s.noteError(ctx, fmt.Errorf("read the receipts of the app %q: %w", app.Name, err))
				return min(app.ReceiptDelay, time.Minute)
			case count == provider.MaxTickets:
				return 0
			}
			return pollInterval
		},
		StandBy: func(context.Context) time.Duration { return pollInterval },
	})
}

// checkTickets handles one page of the tickets that are due, and returns their number.
func (s *Service) checkTickets(ctx context.Context, q *queue, app *provider.App) (int, error) {
	ctx, cancel := context.WithTimeout(ctx, s.cfg.Settings().Timeout+s.registry.pageTimeout)
	defer cancel()
	due, err := s.cfg.Store.ListItems(ctx, ticketSet(app), "", timeName(time.Now()), provider.MaxTickets)
	if err != nil || len(due) == 0 {
		return 0, err
	}
	var (
		tickets []ticket
		ids     []string
	)
	for _, it := range due {
		var t ticket
		if json.Unmarshal(it.Value, &t) == nil && t.Job.Subscription.isPhone() { // A damaged ticket is dropped.
			tickets, ids = append(tickets, t), append(ids, t.ID)
		}
	}
	answers, err := app.Receipts(ctx, ids)
	if err != nil {
		return 0, err
	}
	var next []store.Item
	for _, t := range tickets {
		if a, isReady := answers[t.ID]; !isReady {
			next = append(next, t.item(app))
		} else if a.Outcome == provider.Accepted {
			q.health.note(a, 0)
		} else {
			next = append(next, s.handleFailedReceipt(ctx, q, app, &t, a)...)
		}
	}
	if len(next) > 0 { // A full store would refuse even an empty write.
		if err := s.cfg.Store.PutItems(ctx, next); err != nil {
			return 0, err
		}
	}
	return len(due), s.cfg.Store.DeleteItems(ctx, due)
}

// handleFailedReceipt treats a receipt as the answer to its job. It returns the items for a retry.
func (s *Service) handleFailedReceipt(ctx context.Context, q *queue, app *provider.App, t *ticket, a provider.Answer) []store.Item {
	j := &t.Job
	sub, err := s.findPhone(ctx, j)
	switch {
	case sub == nil && err != nil:
		s.noteError(ctx, err)
		return []store.Item{t.item(app)}
	case sub == nil:
		return nil
	}
	_, j.fingerprint = s.providerOf(q)
	j.IsReopened, a.GoneSince = true, t.Sent
	return s.handleAnswer(ctx, q, j, sub, a)
}

// testReceiptWait is how long a test notification waits for its receipt.
const testReceiptWait = 4 * time.Second

// awaitReceipt returns the final answer for a test notification to p, whose first answer is a. Wrong
// credentials often appear only in the receipt.
func (s *Service) awaitReceipt(ctx context.Context, p *subscription, a provider.Answer) provider.Answer {
	app := s.findApp(p.App)
	if a.Ticket == "" || app == nil {
		return a
	}
	ctx, cancel := context.WithTimeout(ctx, testReceiptWait)
	defer cancel()
	for ; ctx.Err() == nil; sleep.For(ctx, pollInterval) {
		answers, _ := app.Receipts(ctx, []string{a.Ticket}) // After an error, the receipt counts as late.
		if final, isReady := answers[a.Ticket]; isReady {
			return final
		}
	}
	a.Remedy = `Expo has no receipt yet. If nothing arrives, check the keys with "eas credentials".`
	return a
}
