package demo

import (
	"context"
	"fmt"
	"sync"
	"time"

	"gopush/client"
)

// subscriber is one simulated client. It is either offline or running client.Subscribe.
type subscriber struct {
	group *subscriberGroup
	name  string
	addr  string // tcp:// or ws://
	room  int
	tally *Tally

	// The goroutine that runs Subscribe owns these fields. While the client is offline, the
	// subscriberGroup owns them.
	after       string        // ID of the last received message, or the start position
	connectedAt time.Duration // when the connection was made, by the clock of pushTimes
	isConnected bool          // whether the client is connected
	connections int           // number of connections so far

	cancel  context.CancelFunc // ends the running Subscribe; nil while the client is offline
	running sync.WaitGroup     // waits for the goroutine that runs Subscribe
}

// start subscribes in a new goroutine. After a stop, it resumes after the last received message.
func (d *subscriber) start(ctx context.Context) {
	ctx, d.cancel = context.WithCancel(ctx)
	d.running.Go(func() {
		err := client.Subscribe(ctx, client.Config{
			Addr: d.addr, Key: roomKey(d.room), After: d.after,
			OnConnect: d.onConnect, OnDisconnect: d.onDisconnect,
			OnGap: func(client.Gap) { d.group.gaps.Add(1) },
		}, d.onMessage)
		d.markDisconnected()
		if ctx.Err() == nil {
			d.group.fail(fmt.Errorf("%s in %s: %w", d.name, roomKey(d.room), err))
		}
	})
}

// stop cancels the subscription, which closes the connection. Call wait to wait for that.
func (d *subscriber) stop() {
	if d.cancel != nil {
		d.cancel()
		d.cancel = nil
	}
}

func (d *subscriber) wait() { d.running.Wait() }

func (d *subscriber) onConnect(after string) {
	d.after, d.connectedAt, d.isConnected = after, d.group.pushTimes.now(), true
	if d.connections++; d.connections == 1 {
		d.group.firstConnects <- struct{}{}
	} else {
		d.group.reconnects.Add(1)
	}
	d.group.connected.Add(1)
}

func (d *subscriber) onDisconnect(err error, _ time.Duration) {
	d.group.lastErr.Store(&err)
	d.markDisconnected()
}

func (d *subscriber) markDisconnected() {
	if d.isConnected {
		d.isConnected = false
		d.group.connected.Add(-1)
	}
}

// onMessage counts a received message. If the message was pushed before the current connection was
// made, its latency is measured from the reconnect, so that the time offline is not included.
func (d *subscriber) onMessage(m client.Message) error {
	now := d.group.pushTimes.now()
	d.after = m.ID
	line, isNew := d.tally.Record(m.Payload)
	if !isNew {
		return nil
	}
	d.group.delivered.Add(1)
	if pushed := d.group.pushTimes.pushedAt(d.room, line); pushed < d.connectedAt {
		d.group.caughtUp.add(now - d.connectedAt)
	} else {
		d.group.live.add(now - pushed)
	}
	return nil
}
