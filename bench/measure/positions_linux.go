package bench

import (
	"context"
	"fmt"
	"strconv"
)

// Positions measures how much resident memory a node needs for the positions of devices that are
// not connected. Each user has a key with one message, and each of the user's devices acknowledges
// that message over HTTP. At the end, the receipts of up to 1,000 keys are checked.
func Positions(ctx context.Context, cfg PositionsConfig) (*FigureReport, error) {
	title := fmt.Sprintf("%s with %s each, none connected", plural(cfg.Users, "user"), plural(cfg.Devices, "device"))
	return cfg.measureFigures(ctx, title, cfg.run)
}

func (cfg *PositionsConfig) run(ctx context.Context, s subject) (run FigureRun, err error) {
	t, err := cfg.newTrial(ctx, s, layout{})
	if err != nil {
		return run, err
	}
	defer t.finish(ctx, &err)
	ids, err := t.pushFirstMessages(ctx, cfg.Users)
	if err != nil {
		return run, err
	}
	settle := IdleConfig{StableFor: cfg.StableFor}
	before, err := settle.stableRSS(ctx, &t.server.Target)
	if err != nil {
		return run, err
	}
	cost, err := measureCost(t.server, func() error { return t.acknowledge(ctx, ids, cfg.Devices) })
	if err != nil {
		return run, err
	}
	after, err := settle.stableRSS(ctx, &t.server.Target)
	if err != nil {
		return run, err
	}
	const samples = 1000
	for i := 0; i < cfg.Users; i += (cfg.Users + samples - 1) / samples {
		count, err := t.countReceipts(t.coordinator.plan.keyOf(i))
		if err != nil {
			return run, err
		}
		run.Tally.add(Tally{Received: count, Lost: max(0, cfg.Devices-count), Duplicated: max(0, count-cfg.Devices)})
	}
	run.Figures = figures{
		{"resident_mib_added", "MiB more", "%.1f", float64(after-before) / (1 << 20)},
		{"resident_mib_before", "MiB before", "%.1f", float64(before) / (1 << 20)},
		{"cpu_us_per_position", "µs CPU/position", "%.1f", cost.CPU / float64(cfg.Users*cfg.Devices)},
	}
	return run, nil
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

// acknowledge lets the given number of devices of user i acknowledge message ids[i] in key i.
func (t *trial) acknowledge(ctx context.Context, ids []string, devices int) error {
	return requestEach(ctx, t.server.Public, 0, len(ids)*devices, func(conn *publisher, n int) error {
		i, device := n%len(ids), "device-"+strconv.Itoa(n/len(ids))
		query := "?id=" + ids[i] + "&device=" + device + "&token=" + signJWT(userName(i), nil)
		if _, err := conn.post("/v1/ack/"+t.coordinator.plan.keyOf(i)+query, nil); err != nil {
			return fmt.Errorf("acknowledge: %w", err)
		}
		return nil
	})
}

// countReceipts returns the number of devices that have acknowledged all messages of key.
func (t *trial) countReceipts(key string) (count int, err error) {
	for query := ""; ; {
		var page struct {
			Receipts []struct{ Unread int }
			Next     string
		}
		if err := getJSON("http://"+t.server.Admin+"/v1/keys/"+key+"/receipts?limit=1000"+query, &page); err != nil {
			return 0, err
		}
		for _, r := range page.Receipts {
			if r.Unread == 0 {
				count++
			}
		}
		query = "&after=" + page.Next
		if page.Next == "" {
			return count, nil
		}
	}
}

// awaitReceipts waits until every connection has acknowledged all messages of its key.
func (t *trial) awaitReceipts(ctx context.Context) error {
	want := t.layout.connections / t.layout.keys
	for i := range t.layout.keys {
		key := t.coordinator.plan.keyOf(i)
		err := eventually(ctx, func() error {
			count, err := t.countReceipts(key)
			if err == nil && count != want {
				return fmt.Errorf("%d of %d devices have acknowledged all messages of %s", count, want, key)
			}
			return err
		})
		if err != nil {
			return err
		}
	}
	return nil
}
