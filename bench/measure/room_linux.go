package measure

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"time"

	"gopush/internal/base/sleep"
)

// Room measures what one wake-up costs in a small and in a large room, each with a
// new node and store. Every member is offline, and has a position and one subscription at a mock
// push service. Each member must get exactly one notification. The report is also returned if the
// error wraps ErrFailed.
func Room(ctx context.Context, cfg RoomConfig) (*FigureReport, error) {
	via := "Web Push"
	if cfg.Phones {
		via = "APNs"
	}
	title := fmt.Sprintf("one wake-up with %s for %d and for %d members, store: %s", via, cfg.Small, cfg.Large, cfg.Store.label())
	return cfg.measureFigures(ctx, title, cfg.run)
}

// roomCost is what a wake-up has cost, from the push until the last notification.
type roomCost struct {
	seconds           float64
	nodeCPU, storeCPU float64 // in seconds
	reads             float64 // see sharedStore.reads
	tally             Tally
}

func (cfg *RoomConfig) run(ctx context.Context, s subject) (run FigureRun, err error) {
	small, err := cfg.measure(ctx, s, cfg.Small)
	if err != nil {
		return run, err
	}
	large, err := cfg.measure(ctx, s, cfg.Large)
	if err != nil {
		return run, err
	}
	compare := func(key, heading, format string, small, large float64) figures {
		return figures{
			{key + "_small", heading, format, small},
			{key + "_large", "large", format, large},
			{key + "_ratio", "ratio", "%.1f", divide(large, small)},
		}
	}
	unit := "KiB"
	if cfg.Store == InPostgres {
		unit = "rows"
	}
	run.Figures = slices.Concat(
		compare("node_cpu_s", "node CPU s", "%.2f", small.nodeCPU, large.nodeCPU),
		compare("store_cpu_s", "store CPU s", "%.2f", small.storeCPU, large.storeCPU),
		compare("store_reads", unit+" read", "%.0f", small.reads, large.reads),
		figures{{"last_notification_s_large", "last after s", "%.1f", large.seconds}},
	)
	run.Tally.add(small.tally)
	run.Tally.add(large.tally)
	return run, nil
}

const roomKey = roomPrefix + "all"

// measure fills a room in a new node and store, and wakes its members.
func (cfg *RoomConfig) measure(ctx context.Context, s subject, members int) (cost roomCost, err error) {
	service, err := startPushService(members)
	if err != nil {
		return cost, err
	}
	defer service.close()
	service.isAPNs = cfg.Phones
	t, err := cfg.newTrial(ctx, s, layout{events: true, flags: service.nodeFlags()})
	if err != nil {
		return cost, err
	}
	defer t.finish(ctx, &err)
	cfg.progress(fmt.Sprintf("registering %d members", members))
	if err := t.fillRoom(ctx, service, members); err != nil {
		return cost, err
	}
	cfg.progress(fmt.Sprintf("waking %d members", members))
	return t.wakeRoom(ctx, service)
}

// pushToRoom stores a message in the room, and returns its ID.
func (t *trial) pushToRoom(query string) (string, error) {
	conn, err := dialHTTP(t.server.Admin)
	if err != nil {
		return "", err
	}
	defer conn.close()
	return conn.postPush("/v1/push/"+roomKey+"?expire=7200"+query, newPayload(128))
}

// fillRoom gives each member a position and a subscription.
func (t *trial) fillRoom(ctx context.Context, service *pushService, members int) error {
	id, err := t.pushToRoom("")
	if err != nil {
		return err
	}
	path := "/v1/webpush/" + roomKey
	if service.isAPNs {
		path = "/v1/phones"
	}
	err = requestEach(ctx, t.server.Public, 0, members, func(conn *publisher, i int) error {
		token := signJWT(fmt.Sprintf("%036d", i)) // The user ID is as long as a UUID.
		if _, err := conn.post("/v1/ack/"+roomKey+"?device=phone&id="+id+"&token="+token, nil); err != nil {
			return fmt.Errorf("acknowledge: %w", err)
		}
		if _, err := conn.post(path+"?token="+token, service.subscription(i)); err != nil {
			return fmt.Errorf("register a device: %w", err)
		}
		return nil
	})
	if err != nil || t.store.database == nil {
		return err
	}
	return t.store.database.settle(ctx)
}

// wakeRoom pushes a message that nobody acknowledges, and measures until the node has finished.
func (t *trial) wakeRoom(ctx context.Context, service *pushService) (cost roomCost, err error) {
	readsBefore, err1 := t.store.reads(ctx)
	storeBefore, err2 := t.store.cpu()
	m, err3 := newMeter(t.server)
	if err := errors.Join(err1, err2, err3); err != nil {
		return cost, err
	}
	due := time.Now().Add(time.Second)
	if _, err := t.pushToRoom("&wake_after=1"); err != nil {
		return cost, err
	}
	if err := service.await(ctx); err != nil {
		return cost, err
	}
	cost.seconds = time.Since(due).Seconds()
	// Give the node time for its last writes, and for any notification that it sends twice.
	if err := sleep.For(ctx, time.Second); err != nil {
		return cost, err
	}
	node, err1 := m.read()
	storeAfter, err2 := t.store.cpu()
	readsAfter, err3 := t.store.reads(ctx)
	cost.nodeCPU, cost.storeCPU = node.CPU/1e6, storeAfter.since(storeBefore).Seconds()
	cost.reads, cost.tally = readsAfter-readsBefore, service.tally()
	return cost, errors.Join(err1, err2, err3)
}

// reads returns how much has been read from the store since it started: the KiB that Redis has
// sent, or the rows and index entries that PostgreSQL has visited in the node's tables.
func (s *sharedStore) reads(ctx context.Context) (float64, error) {
	if s.database == nil {
		sent, err := s.readInfo("stats", "total_net_output_bytes")
		return float64(sent) / 1024, err
	}
	// An idle connection reports its statistics after up to ten seconds.
	if err := sleep.For(ctx, 11*time.Second); err != nil {
		return 0, err
	}
	rows, err := s.database.queryInt(ctx, `SELECT (
		(SELECT sum(seq_tup_read) FROM pg_stat_user_tables WHERE schemaname = 'gopush') +
		(SELECT sum(idx_tup_read) FROM pg_stat_user_indexes WHERE schemaname = 'gopush'))::bigint`)
	return float64(rows), err
}
