package demo

import (
	"context"
	"fmt"
	"sync"
	"time"

	"gopush/client"
)

// device is one simulated client. It is either offline or running client.Subscribe.
type device struct {
	fleet *fleet
	name  string
	addr  string // tcp:// or ws://
	room  int
	tally *Tally

	// The goroutine that runs Subscribe owns these fields. While the client is offline, the fleet
	// owns them.
	after     string        // ID of the last received message, or the start position
	connected time.Duration // when the connection was made, by the journal's clock
	up        bool          // whether the client is connected
	visits    int           // number of connections so far

	cancel  context.CancelFunc // ends the running Subscribe; nil while the client is offline
	running sync.WaitGroup     // waits for the goroutine that runs Subscribe
}

// start subscribes in a new goroutine. After a stop, it resumes after the last received message.
func (d *device) start(ctx context.Context) {
	ctx, d.cancel = context.WithCancel(ctx)
	d.running.Go(func() {
		err := client.Subscribe(ctx, client.Config{
			Addr: d.addr, Key: roomKey(d.room), After: d.after,
			OnConnect: d.connect, OnDisconnect: d.disconnect,
			OnGap: func(client.Gap) { d.fleet.gaps.Add(1) },
		}, d.take)
		d.hangUp()
		if ctx.Err() == nil {
			d.fleet.fail(fmt.Errorf("%s in %s: %w", d.name, roomKey(d.room), err))
		}
	})
}

// stop cancels the subscription, which closes the connection. Call stopped to wait for that.
func (d *device) stop() {
	if d.cancel != nil {
		d.cancel()
		d.cancel = nil
	}
}

func (d *device) stopped() { d.running.Wait() }

func (d *device) connect(after string) {
	d.after, d.connected, d.up = after, d.fleet.journal.now(), true
	if d.visits++; d.visits == 1 {
		d.fleet.arrived <- struct{}{}
	} else {
		d.fleet.reconnects.Add(1)
	}
	d.fleet.connected.Add(1)
}

func (d *device) disconnect(err error, _ time.Duration) {
	d.fleet.trouble.Store(&err)
	d.hangUp()
}

func (d *device) hangUp() {
	if d.up {
		d.up = false
		d.fleet.connected.Add(-1)
	}
}

// take counts a received message. If the message was pushed before the current connection was made,
// its latency is measured from the reconnect, so that the time offline is not included.
func (d *device) take(m client.Message) error {
	now := d.fleet.journal.now()
	d.after = m.ID
	line, isNew := d.tally.Take(m.Payload)
	if !isNew {
		return nil
	}
	d.fleet.delivered.Add(1)
	if pushed := d.fleet.journal.pushed(d.room, line); pushed < d.connected {
		d.fleet.caughtUp.add(now - d.connected)
	} else {
		d.fleet.live.add(now - pushed)
	}
	return nil
}
