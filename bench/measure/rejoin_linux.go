package bench

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"time"
)

// Rejoin measures a node while all members of a room disconnect and reconnect at once. All of them
// ask for joins and leaves. A node may drop joins, so missing joins are reported but are no error.
// Afterwards, presence must list every member once, and every member must receive a message. The
// report is also returned if the error wraps ErrFailed.
func Rejoin(ctx context.Context, cfg RejoinConfig) (*FigureReport, error) {
	// The coordinator sees no progress while connections reconnect, so this limits the whole time.
	cfg.StallTimeout = cmp.Or(cfg.StallTimeout, time.Minute)
	return cfg.measureFigures(ctx, plural(cfg.Members, "member")+" of one room reconnect at once", cfg.run)
}

func (cfg *RejoinConfig) run(ctx context.Context, s subject) (run FigureRun, err error) {
	l := roomLayout(cfg.Members)
	l.connecting = cfg.Members
	t, err := cfg.newTrial(ctx, s, l)
	if err != nil {
		return run, err
	}
	defer t.finish(ctx, &err)
	if err := t.coordinator.grow(ctx, cfg.Members, 0); err != nil {
		return run, err
	}
	if _, err := t.awaitLastJoin(ctx); err != nil {
		return run, err
	}
	before, err := t.server.rss()
	if err != nil {
		return run, err
	}
	var storm stats
	run, err = probeDuring(ctx, t.server, func(ctx context.Context) (err error) {
		if err := t.coordinator.restart(ctx); err != nil {
			return err
		}
		storm, err = t.awaitLastJoin(ctx)
		return err
	})
	if err != nil {
		return run, err
	}
	peak, peakErr := t.server.peakRSS()
	all, err := t.pushToEachConnection(ctx)
	run.Tally.add(all.tally)
	// Each member should receive its own join and the joins of all later members.
	due := cfg.Members * (cfg.Members + 1) / 2
	run.Figures = append(figures{
		{"seconds", "s until all are back", "%.2f", latencyOf(storm.subscribed).Max / 1e6},
		{"resident_mib_before", "MiB before", "%.1f", float64(before) / (1 << 20)},
		{"resident_mib_peak", "peak MiB", "%.1f", float64(peak) / (1 << 20)},
		{"joins_delivered", "joins delivered", "%.0f", float64(storm.joins)},
		{"joins_dropped", "dropped", "%.0f", float64(max(0, due-storm.joins))},
	}, run.Figures...)
	return run, errors.Join(peakErr, err, t.awaitMembers(ctx))
}

// peakRSS returns the highest resident memory that the process has had, in bytes.
func (t *Target) peakRSS() (int64, error) {
	kib, err := procField(fmt.Sprintf("/proc/%d/status", t.PID), "VmHWM:")
	return kib << 10, err
}

// awaitMembers waits until the presence of the room counts each connection and user once.
func (t *trial) awaitMembers(ctx context.Context) error {
	return eventually(ctx, func() error {
		var got struct {
			Clients int `json:"num_clients"`
			Users   int `json:"num_users"`
		}
		err := getJSON("http://"+t.server.Admin+"/v1/keys/"+t.coordinator.plan.Key+"/presence?limit=1", &got)
		if want := t.layout.connections; err == nil && (got.Clients != want || got.Users != want) {
			return fmt.Errorf("presence counts %d clients and %d users, want %d", got.Clients, got.Users, want)
		}
		return err
	})
}

// eventually calls check until it succeeds. After replyTimeout, it returns the last error.
func eventually(ctx context.Context, check func() error) error {
	for end := time.Now().Add(replyTimeout); ; time.Sleep(reportInterval) {
		if err := check(); err == nil || ctx.Err() != nil || time.Now().After(end) {
			return err
		}
	}
}
