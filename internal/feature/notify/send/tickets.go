package send

import (
	"context"
	"encoding/json"
	"fmt"
	"time"

	"gopush/internal/access/quota"
	"gopush/internal/feature/events"
	"gopush/internal/feature/jobs"
	"gopush/internal/feature/notify/audience"
	"gopush/internal/feature/notify/provider"
	"gopush/internal/store"
)

// A ticket is a job that Expo has accepted. Only its receipt tells later whether Apple or Google
// has accepted it too. The tickets of an app are stored in the order in which their receipts are
// due.
type ticket struct {
	ID    string    `json:"id"`
	Sent  time.Time `json:"sent"`
	Job   job       `json:"job"`
	Shown int64     `json:"shown,omitempty"` // see attempt
}

// receiptKeep is how long Expo keeps a receipt.
const receiptKeep = 24 * time.Hour

func ticketSet(app string) string { return "phones:tickets:" + app }

func (t *ticket) item(app *provider.App) store.Item {
	value, _ := json.Marshal(t) // A ticket can always be encoded.
	return store.Item{Set: ticketSet(app.Name), Name: jobs.HexMillis.Prefix(time.Now().Add(app.ReceiptDelay)) + " " + t.ID, Value: value, Expires: t.Sent.Add(receiptKeep)}
}

// addTicket records the ticket in an answer, if there is one.
func (a *attempt) addTicket(answer provider.Answer) {
	app := a.queue.app()
	if answer.Ticket == "" || app == nil {
		return
	}
	it := (&ticket{ID: answer.Ticket, Sent: time.Now(), Job: a.job, Shown: a.shown}).item(app)
	a.queue.cfg.Quota.Charge(a.device.Credential.Payer(), quota.Timed(quota.WebPush, a.Key, len(it.Name)+len(it.Value), app.ReceiptDelay))
	a.notes = append(a.notes, it)
}

// startTickets adds the tickets of q's app to the runner.
func (q *queue) startTickets() {
	q.cfg.Jobs.Add(jobs.Queue{
		Name: ticketQueues, Set: ticketSet(q.name), Leader: events.Key, Times: jobs.HexMillis, IsOn: q.isExpo,
		Handle: q.handleTickets, PageSize: provider.MaxTickets, MaxJobs: func() int { return provider.MaxTickets },
		RestIfUnsaved: restIfUnsaved, Overdue: 15 * time.Minute,
	})
}

// handleTickets reads the receipts for a page of tickets.
func (q *queue) handleTickets(ctx context.Context, p *jobs.Page) error {
	app := q.app()
	if app == nil {
		return errUnknownApp
	}
	if err := q.checkTickets(ctx, app, p); err != nil {
		err = fmt.Errorf("read the receipts of the app %q: %w", app.Name, err)
		q.noteError(ctx, err)
		for _, stored := range p.Jobs {
			stored.Result = jobs.Result{Keep: true, Err: err, Rest: min(app.ReceiptDelay, time.Minute)}
		}
	}
	return nil
}

// A failedReceipt is the late answer to a job.
type failedReceipt struct {
	*attempt
	answer provider.Answer
}

// reopen restores the attempt that received the ticket t, so that the attempt can handle the
// receipt.
func (t *ticket) reopen(q *queue, stored *jobs.Job, receipt provider.Answer) failedReceipt {
	a := &attempt{job: t.Job, queue: q, stored: stored, shown: t.Shown}
	a.IsReopened = true
	receipt.GoneSince = t.Sent
	return failedReceipt{a, receipt}
}

func (q *queue) checkTickets(ctx context.Context, app *provider.App, p *jobs.Page) error {
	tickets := make([]*ticket, len(p.Jobs))
	var ids []string
	for i, stored := range p.Jobs {
		var t ticket
		if json.Unmarshal(stored.Value, &t) == nil && t.Job.Device.IsPhone() {
			// A damaged ticket is dropped.
			tickets[i], ids = &t, append(ids, t.ID)
		}
	}
	requestCtx, cancel := context.WithTimeout(ctx, q.cfg.Settings().Timeout)
	defer cancel()
	answers, err := app.Receipts(requestCtx, ids)
	if err != nil {
		return err
	}
	var failed []failedReceipt
	for i, t := range tickets {
		if t == nil {
			continue
		}
		switch answer, isReady := answers[t.ID]; {
		case !isReady:
			p.Jobs[i].Next = []store.Item{t.item(app)}
		case answer.Outcome == provider.Accepted:
			q.health.note(answer, 0)
		default:
			failed = append(failed, t.reopen(q, p.Jobs[i], answer))
		}
	}
	return q.handleFailedReceipts(ctx, p, failed)
}

// handleFailedReceipts treats each receipt as the answer to its job.
func (q *queue) handleFailedReceipts(ctx context.Context, p *jobs.Page, failed []failedReceipt) error {
	targets := make([]audience.Target, len(failed))
	for i, r := range failed {
		targets[i] = r.target()
	}
	verdicts, err := q.cfg.Audience.Recheck(ctx, targets)
	if err != nil {
		return err
	}
	var attempts []*attempt
	for i, r := range failed {
		r.device = verdicts[i].Device
		if r.device != nil {
			_, r.fingerprint = q.provider()
			r.handleAnswer(ctx, r.answer)
			attempts = append(attempts, r.attempt)
		}
	}
	q.complete(ctx, p, attempts)
	return nil
}
