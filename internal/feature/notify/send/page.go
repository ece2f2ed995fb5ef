package send

import (
	"context"
	"encoding/json"
	"fmt"
	"time"

	"gopush/internal/feature/jobs"
	"gopush/internal/feature/notify"
	"gopush/internal/feature/notify/audience"
	"gopush/internal/feature/positions"
	"gopush/internal/store"
)

// completeInterval is how long finished jobs wait for the slower jobs of their page. A crash
// repeats the notifications of about this time.
const completeInterval = 100 * time.Millisecond

// handlePage makes one attempt for each job of a page, all at the same time.
func (q *queue) handlePage(ctx context.Context, p *jobs.Page) error {
	attempts := q.running.begin(q.newAttempts(p))
	loaded := notify.Isolate(ctx, attempts, q.load)
	ended := make(chan *attempt, len(attempts))
	for i, a := range attempts {
		go func() {
			if err := loaded[i].Err; err != nil {
				q.noteError(ctx, err)
				a.stored.Keep, a.stored.Err = true, err
			} else {
				a.run(ctx, loaded[i].Value)
			}
			a.messages.Close()
			ended <- a
		}()
	}
	for left := len(attempts); left > 0; {
		done := collect(ended, left)
		left -= len(done)
		q.complete(ctx, p, done)
	}
	return nil
}

// collect waits for one attempt to end, and then briefly for the others.
func collect(ended <-chan *attempt, left int) []*attempt {
	done := []*attempt{<-ended}
	timeout := time.After(completeInterval)
	for len(done) < left {
		select {
		case a := <-ended:
			done = append(done, a)
		case <-timeout:
			return done
		}
	}
	return done
}

// newAttempts returns the attempts for the jobs of p. When the attempts run, their reads from the
// store share round trips.
func (q *queue) newAttempts(p *jobs.Page) (attempts []*attempt) {
	shared := attempt{
		queue: q, messages: q.cfg.Messages.NewReader(q.large),
		recheck: notify.Combine(q.cfg.Audience.Recheck), dismissals: notify.Combine(q.cfg.Audience.Dismissals),
	}
	_, shared.fingerprint = q.provider()
	for _, stored := range p.Jobs {
		a := shared
		a.stored = stored
		if json.Unmarshal(stored.Value, &a.job) != nil || !a.Device.IsValid() {
			q.cfg.Log.Error("a stored Web Push notification is damaged, and is dropped")
			continue
		}
		attempts = append(attempts, &a)
	}
	return attempts
}

// facts holds what every attempt needs to know before it begins.
type facts struct {
	audience.Verdict
	progress, pause *store.Item // nil if absent
	position        int64
}

// load reads the facts for a page in three round trips.
func (q *queue) load(ctx context.Context, attempts []*attempt) ([]facts, error) {
	var names []store.ItemName
	var targets []audience.Target
	for _, a := range attempts {
		names = append(names, nameOf(a.progressItem(false)), nameOf(pauseItem(a.Device, a.fingerprint, time.Time{})))
		targets = append(targets, a.target())
	}
	states, err := store.LookUp(ctx, q.cfg.Items, names)
	if err != nil {
		return nil, fmt.Errorf("read the states of devices: %w", err)
	}
	verdicts, err := q.cfg.Audience.Recheck(ctx, targets)
	if err != nil {
		return nil, err
	}
	all := make([]facts, len(attempts))
	var owners []positions.Owner
	var needPosition []*facts
	for i, a := range attempts {
		all[i] = facts{Verdict: verdicts[i], progress: states[2*i], pause: states[2*i+1]}
		if f := &all[i]; f.Err == nil && !a.IsBadge && !a.isObsolete(f.progress) {
			owners = append(owners, positions.Owner{Key: a.Key, Holder: f.Device.Credential.Owner()})
			needPosition = append(needPosition, f)
		}
	}
	if len(owners) == 0 {
		return all, nil
	}
	acknowledged, err := q.cfg.Audience.Acknowledged(ctx, owners)
	for i, position := range acknowledged {
		needPosition[i].position = position
	}
	return all, err
}

// complete stores the outcomes of attempts. If the notes of the attempts cannot be stored,
// another leader may repeat a notification, but none is lost.
func (q *queue) complete(ctx context.Context, p *jobs.Page, attempts []*attempt) {
	var notes, outdated []store.Item
	var done []*jobs.Job
	for _, a := range attempts {
		// An answer that arrives after an erasure must not bring the user's ID back into the store.
		if a.device != nil && q.cfg.WasErased != nil && q.cfg.WasErased(a.device.Credential.User, a.Created) {
			a.discard()
		}
		notes, done = append(notes, a.notes...), append(done, a.stored)
		if a.isDropped { // No later job must take over its messages.
			outdated = append(outdated, a.progressItem(false))
		}
	}
	if len(notes) > 0 {
		if err := q.cfg.Items.PutItems(context.WithoutCancel(ctx), notes); err != nil {
			q.noteError(ctx, err)
			q.unsaved.add(attempts)
		}
	}
	if len(outdated) > 0 {
		q.noteError(ctx, q.cfg.Items.DeleteItems(ctx, outdated))
	}
	q.running.end(attempts)
	p.Complete(ctx, done)
}
