package measure

import (
	"context"
	"errors"
	"fmt"
)

// Stored measures what it costs to store and acknowledge messages for keys without subscribers. At
// the end, it counts and reads back the messages of every key. The report is also returned if the
// error wraps ErrFailed.
func Stored(ctx context.Context, cfg StoreConfig) (*StoreReport, error) {
	runs, err := measureInTurn(ctx, &cfg.Config, cfg.run)
	if err != nil {
		return nil, err
	}
	report := &StoreReport{
		Store: cfg.Store, Keys: cfg.Keys, Publishers: cfg.Publishers, Batch: cfg.Batch,
		Messages: cfg.Messages, Size: cfg.Size, Runs: runs,
	}
	for _, run := range runs {
		report.Tally.add(run.Tally)
	}
	return report, report.Tally.Err()
}

func (cfg *StoreConfig) run(ctx context.Context, s subject, runName string) (run StoreRun, err error) {
	const hour = 3600
	t, err := cfg.newTrial(ctx, s, layout{
		keys: cfg.Keys, publishers: cfg.Publishers, batch: cfg.Batch, size: cfg.Size,
		// Nothing is trimmed, even if all messages go to one key.
		expire: hour, maxStored: cfg.Keys + cfg.Messages,
	})
	if err != nil {
		return run, err
	}
	defer t.finish(ctx, &err)
	if _, ok := s.publisherCodec(&t.server.Target, hour).(storeReader); !ok {
		return run, errors.New("what it has stored is not read with XLEN and XRANGE: only protocol \"streams\" is")
	}
	// Trigger the one-time setup of each key.
	if err := t.pushOnly(ctx, schedule{messages: cfg.Keys}); err != nil {
		return run, fmt.Errorf("the first messages: %w", err)
	}
	cfg.progress(runName + ": storing")
	if run, err = cfg.measure(ctx, t); err != nil {
		return run, err
	}
	cfg.progress(runName + ": reading back")
	run.Tally, err = t.readStored(ctx)
	return run, err
}

func (cfg *StoreConfig) measure(ctx context.Context, t *trial) (run StoreRun, err error) {
	for _, p := range t.pushers {
		if p.conn != nil {
			p.conn.replyTimes.Reset()
		}
	}
	cost, err := measureCost(t.server, func() error { return t.pushOnly(ctx, schedule{messages: cfg.Messages}) })
	n := float64(cfg.Messages)
	return StoreRun{
		Subject:         t.subject.name(),
		PushesPerSecond: n / cost.Seconds,
		CPUPerPush:      cost.CPU / n,
		ReplyTime:       latencyOf(t.replyTimes()),
		Cost:            cost,
	}, err
}

// readStored reads the messages of every key over a new connection and compares them with the
// pushed messages.
func (t *trial) readStored(ctx context.Context) (tally Tally, err error) {
	at := &t.server.Target
	conn, err := newPublisher(at.Admin, t.subject.publisherCodec(at, t.layout.expire), 1)
	if err != nil {
		return tally, err
	}
	defer conn.close()
	defer context.AfterFunc(ctx, conn.close)()
	for key, sent := range t.sent {
		if err := conn.readKey(t.coordinator.plan.keyOf(key), key, sent, &tally); err != nil {
			return tally, fmt.Errorf("read back: %w", errors.Join(context.Cause(ctx), err))
		}
	}
	return tally, nil
}

// readKey reads the stored messages of a key page by page and counts them in tally. The parameter
// "sent" is the number of messages pushed to the key.
func (p *publisher) readKey(name string, key int, sent int64, tally *Tally) error {
	const page = 200
	r := p.publisherCodec.(storeReader)
	counted := 0
	err := p.call(r.appendCountRequest(nil, name), func(buf []byte) (n int, err error) {
		counted, n, err = r.parseCount(buf)
		return n, err
	})
	if err != nil {
		return err
	}
	var k sequenceTracker
	var messages []item
	read := 0
	for more := true; more; more = len(messages) == page {
		err := p.call(r.appendPageRequest(nil, name, k.lastID, page), func(buf []byte) (n int, err error) {
			messages, n, err = r.parsePage(buf)
			return n, err
		})
		if err != nil {
			return err
		}
		read += len(messages)
		if err := k.recordAll(messages, key, tally); err != nil {
			return err
		}
	}
	if read != counted {
		return fmt.Errorf("%w: %q has %d messages, and says that it has %d", ErrFailed, name, read, counted)
	}
	k.countLost(sent, tally)
	return nil
}

// recordAll records messages that were read from a key.
func (k *sequenceTracker) recordAll(messages []item, key int, tally *Tally) error {
	for _, m := range messages {
		a, err := parsePayload(m.payload)
		if err != nil {
			return err
		}
		if a.key != key {
			return fmt.Errorf("%w: it is for key %d, and was stored for key %d", errMessage, a.key, key)
		}
		a.id = m.id
		k.record(a, tally)
	}
	return nil
}
