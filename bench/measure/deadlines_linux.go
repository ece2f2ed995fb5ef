package measure

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"math"
	"net/http"
	"slices"
	"time"
)

// Deadlines measures stored pushes with and without wake_after, and what happens when all their
// deadlines pass in the same second. Each key has a user with a position, who acknowledges none of
// these messages. So each key must cause one event that names its user. The report is also returned
// if the error wraps ErrFailed.
func Deadlines(ctx context.Context, cfg DeadlinesConfig) (*FigureReport, error) {
	return cfg.measureFigures(ctx, plural(cfg.Keys, "key")+", each with a user and a deadline", cfg.run)
}

// deadlinesRun is one run of Deadlines.
type deadlinesRun struct {
	*trial
	keys int
	due  time.Time // the beginning of the second in which the deadlines pass
}

func (cfg *DeadlinesConfig) run(ctx context.Context, s subject) (run FigureRun, err error) {
	t, err := cfg.newTrial(ctx, s, layout{events: true})
	if err != nil {
		return run, err
	}
	defer t.finish(ctx, &err)
	ids, err := t.pushFirstMessages(ctx, cfg.Keys)
	if err != nil {
		return run, err
	}
	if err := t.acknowledge(ctx, ids); err != nil {
		return run, err
	}
	d := deadlinesRun{trial: t, keys: cfg.Keys, due: time.Now().Add(cfg.Lead)}
	pushes, err := d.comparePushes(ctx)
	if err != nil {
		return run, err
	}
	// If the pushes took longer than cfg.Lead, the last ones had a wake_after of one second, so the
	// deadlines are spread over a longer time.
	spread := max(time.Second, time.Second-time.Until(d.due))
	t.clock.sleepUntil(ctx, t.clock.now()+time.Until(d.due)-time.Second/2)
	run, err = d.measureEvents(ctx)
	run.Figures = slices.Concat(pushes, figures{{"deadlines_within_s", "deadlines within s", "%.1f", spread.Seconds()}}, run.Figures)
	return run, err
}

// comparePushes pushes one message without and one with a deadline to each key. It alternates
// between the two kinds, so that the growth of the store and the machine's noise affect both.
func (d *deadlinesRun) comparePushes(ctx context.Context) (figures, error) {
	const rounds = 10
	cpu := map[bool]float64{} // by whether the pushes have a deadline
	for round := range rounds {
		for _, hasDeadline := range []bool{round%2 == 0, round%2 != 0} {
			cost, err := measureCost(d.server, func() error { return d.pushTo(ctx, d.keys*round/rounds, d.keys*(round+1)/rounds, hasDeadline) })
			if err != nil {
				return nil, err
			}
			cpu[hasDeadline] += cost.CPU / float64(d.keys)
		}
	}
	return figures{
		{"cpu_us_per_push", "µs CPU/push", "%.1f", cpu[false]},
		{"cpu_us_per_push_with_deadline", "with wake_after", "%.1f", cpu[true]},
		{"cpu_ratio", "ratio", "%.2f", divide(cpu[true], cpu[false])},
	}, nil
}

// pushTo pushes a message to each key from first to end-1.
func (d *deadlinesRun) pushTo(ctx context.Context, first, end int, hasDeadline bool) error {
	payload := newPayload(128)
	return requestEach(ctx, d.server.Admin, first, end, func(conn *publisher, i int) error {
		target := "/v1/push/" + d.coordinator.plan.keyOf(i) + "?expire=3600"
		if hasDeadline {
			target += fmt.Sprintf("&wake_after=%.0f", max(1, math.Ceil(time.Until(d.due).Seconds())))
		}
		_, err := conn.post(target, payload)
		return err
	})
}

// measureEvents waits for the events, while it pushes to other keys.
func (d *deadlinesRun) measureEvents(ctx context.Context) (FigureRun, error) {
	m, err := newMeter(d.server)
	if err != nil {
		return FigureRun{}, err
	}
	var events Tally
	var last time.Time
	run, probeErr := probeDuring(ctx, d.server, func(ctx context.Context) (err error) {
		events, last, err = d.readEvents(ctx)
		return err
	})
	cost, err := m.read()
	// Only the events count as received, so that the number is the same in every run.
	run.Tally.Received = 0
	run.Tally.add(events)
	run.Figures = append(figures{
		{"last_event_s", "last event after s", "%.2f", last.Sub(d.due).Seconds()},
		{"cpu_us_per_event", "µs CPU/event", "%.1f", cost.CPU / float64(d.keys)},
	}, run.Figures...)
	return run, errors.Join(probeErr, err)
}

// readEvents reads events until each key has had one, or until none has come for twice
// replyTimeout. It also returns when the last event arrived.
func (d *deadlinesRun) readEvents(ctx context.Context) (tally Tally, last time.Time, err error) {
	waiting := map[string]string{} // the user of each key that has had no event yet
	for i := range d.keys {
		waiting[d.coordinator.plan.keyOf(i)] = userName(i)
	}
	ctx, cancel := context.WithCancelCause(ctx)
	defer cancel(nil)
	stall := time.AfterFunc(2*replyTimeout, func() { cancel(errStalled) })
	defer stall.Stop()
	request, err := http.NewRequestWithContext(ctx, http.MethodGet, "http://"+d.server.Admin+"/v1/sub/$gopush:events?after=0", nil)
	if err != nil {
		return tally, last, err
	}
	response, err := http.DefaultClient.Do(request)
	if err != nil {
		return tally, last, err
	}
	defer response.Body.Close()
	for lines := json.NewDecoder(response.Body); len(waiting) > 0 && err == nil; {
		var line struct{ Msg wakeEventJSON }
		err = lines.Decode(&line)
		if err == nil && line.Msg.Type == "message.unacknowledged" {
			last, err = time.Now(), line.Msg.record(waiting, &tally)
			stall.Reset(2 * replyTimeout)
		}
	}
	tally.Lost = len(waiting)
	if err != nil && !errors.Is(context.Cause(ctx), errStalled) {
		return tally, last, fmt.Errorf("read events: %w", err)
	}
	return tally, last, nil
}

type wakeEventJSON struct {
	Type, Key string
	Users     []string
}

// record counts the event and removes its key from the map of waiting keys and their users.
func (e *wakeEventJSON) record(waiting map[string]string, tally *Tally) error {
	user, ok := waiting[e.Key]
	tally.Received++
	if !ok {
		tally.Duplicated++
	} else if !slices.Equal(e.Users, []string{user}) {
		return fmt.Errorf("the event for %s names the users %q, want %s", e.Key, e.Users, user)
	}
	delete(waiting, e.Key)
	return nil
}

// pushFirstMessages stores a message in each of n keys, and returns the IDs of the messages.
func (t *trial) pushFirstMessages(ctx context.Context, n int) (ids []string, err error) {
	ids = make([]string, n)
	err = requestEach(ctx, t.server.Admin, 0, n, func(conn *publisher, i int) (err error) {
		ids[i], err = conn.postPush("/v1/push/"+t.coordinator.plan.keyOf(i), newPayload(MinPayload))
		return err
	})
	return ids, err
}

// acknowledge lets a device of user i acknowledge message ids[i] in key i.
func (t *trial) acknowledge(ctx context.Context, ids []string) error {
	return requestEach(ctx, t.server.Public, 0, len(ids), func(conn *publisher, i int) error {
		query := "?id=" + ids[i] + "&device=phone&token=" + signJWT(userName(i))
		if _, err := conn.post("/v1/ack/"+t.coordinator.plan.keyOf(i)+query, nil); err != nil {
			return fmt.Errorf("acknowledge: %w", err)
		}
		return nil
	})
}
