package packages

import (
	"crypto/sha3"
	"fmt"
	"slices"
	"strings"
	"sync"
	"sync/atomic"
	"testing"

	"gopush/client"
	"gopush/internal/testkit"
)

func TestPowerCutsLoseNoAcknowledgedPush(t *testing.T) {
	t.Parallel()
	g := startGuest(t)
	g.runManual("run.md", "install")
	g.run(`echo 'admin = [":6970"]' >>/etc/gopush/gopush.toml
		echo 'api_keys_file = "/etc/gopush/api-keys"' >>/etc/gopush/gopush.toml
		sync
		systemctl restart gopush`)
	apiKey := g.run("cut -d : -f 2 /etc/gopush/api-keys")
	publisher, err := client.NewPublisher(client.PublisherConfig{Addr: "http://" + g.admin, APIKey: apiKey, RetryFor: -1})
	if err != nil {
		t.Fatal(err)
	}
	var writers []*writer
	for i := range 8 {
		writers = append(writers, &writer{t: t, publisher: publisher, key: fmt.Sprint("key", i)})
	}

	for _, pushes := range []int64{50, 1500, 300} {
		if damaged := cutPowerAfter(g, pushes, writers); len(damaged) > 0 {
			t.Fatalf("a power cut damaged these keys:\n%s", strings.Join(damaged, "\n"))
		}
	}

	t.Log("As a control, the same check must find a loss if the node's syncs do nothing.")
	// The filter makes the kernel skip each fdatasync, and return the error number 0.
	g.run(`mkdir /run/systemd/system/gopush.service.d
		printf '[Service]\nSystemCallFilter=\nSystemCallFilter=~fdatasync:0\n' >/run/systemd/system/gopush.service.d/no-sync.conf
		systemctl daemon-reload
		systemctl restart gopush
		sync`)
	damaged := cutPowerAfter(g, 50, writers)
	if len(damaged) == 0 {
		t.Fatal("a node that did not sync lost nothing, so this test cannot detect a missing sync")
	}
	t.Log(strings.Join(damaged, "\n"))
}

// cutPowerAfter cuts the power while the writers push, once that many pushes are acknowledged. It
// then boots the guest, and describes each key that does not have exactly its acknowledged pushes.
func cutPowerAfter(g *guest, pushes int64, writers []*writer) (damaged []string) {
	g.t.Helper()
	var acknowledged atomic.Int64
	var running sync.WaitGroup
	failures := make(chan error, len(writers))
	for _, w := range writers {
		running.Go(func() {
			for {
				if err := w.pushNext(); err != nil {
					failures <- err
					return
				}
				acknowledged.Add(1)
			}
		})
	}
	testkit.PollFor(stepTimeout, func() bool { return acknowledged.Load() >= pushes || len(failures) > 0 })
	failedEarly := len(failures) > 0
	g.cutPower()
	running.Wait()
	if failedEarly || acknowledged.Load() < pushes {
		g.t.Fatalf("the pushes stopped after %d, before the power cut: %v", acknowledged.Load(), <-failures)
	}
	g.t.Logf("The power was cut after %d acknowledged pushes.", acknowledged.Load())

	g.boot()
	g.await("systemctl is-active gopush")
	for _, w := range writers {
		// This repeats the interrupted push, which may or may not be stored.
		if err := w.pushNext(); err != nil {
			g.t.Fatal(err)
		}
		if stored := w.readStored(); !slices.Equal(stored, w.acknowledged) {
			damaged = append(damaged, fmt.Sprintf("the %d messages of %s differ from its %d acknowledged pushes", len(stored), w.key, len(w.acknowledged)))
		}
	}
	return damaged
}

// writer pushes a sequence of messages to one key.
type writer struct {
	t            *testing.T
	publisher    *client.Publisher
	key          string
	acknowledged []message
}

type message struct{ id, text string }

// pushNext pushes the first message that has not been acknowledged.
func (w *writer) pushNext() error {
	name := fmt.Sprint(w.key, "-", len(w.acknowledged))
	size := 50
	if len(w.acknowledged)%8 == 7 {
		size = 50_000 // Large messages make the store switch its journal and write tables.
	}
	text := fmt.Sprintf("%s %x", name, sha3.SumSHAKE128([]byte(name), size))
	receipt, err := w.publisher.Push(w.t.Context(), w.key, []byte(text), client.IdempotencyKey(name))
	if err == nil {
		w.acknowledged = append(w.acknowledged, message{receipt.ID, text})
	}
	return err
}

func (w *writer) readStored() (stored []message) {
	for m, err := range w.publisher.Messages(w.t.Context(), w.key, client.Range{}) {
		if err != nil {
			w.t.Fatal(err)
		}
		stored = append(stored, message{m.ID, string(m.Payload())})
	}
	return stored
}
