//go:build linux

package main

import (
	"encoding/base64"
	"encoding/json"
	"fmt"
	"net/http"
	"net/http/httptest"
	"slices"
	"sync"
	"sync/atomic"
	"syscall"
	"time"
)

const (
	// eventTime is how long the backend needs for each event.
	eventTime = time.Millisecond
	// maxCodes limits the urgent messages of a campaign, of which one is pushed each second.
	maxCodes = 300
)

// runPriority measures how late sign-in codes are during a campaign. It has its own nodes, because
// a webhook would change the costs of the other loads.
func runPriority(parent *rig, phones, batchSize int) {
	if parent.store.setting == "" {
		parent.note("two nodes need a shared store")
		return
	}
	opts := parent.options
	opts.nodes = max(opts.nodes, 2)
	r, err := startRig(parent.ctx, parent.binary, parent.store.name, opts)
	if !parent.check(err) {
		return
	}
	defer r.close()
	r.prefix, r.unit = parent.prefix, parent.unit
	measurePriority(r, phones, max(batchSize, 1))
	parent.check(r.err())
}

func measurePriority(r *rig, phones, batchSize int) {
	hook := r.startWebhook()
	r.addPhones(phones + maxCodes)
	low, high := waking+`,"priority":"low"`, waking+`,"priority":"high"`
	if _, err := r.request("POST", "http://"+r.cluster[0].admin+"/v1/push/probe?priority=low", "1"); err != nil {
		r.note("this version has no priorities")
		low, high = waking, waking
	}
	var deadlines []time.Time // of the codes
	began := time.Now()
	r.measure("push, notify a phone and report", phones, func() {
		var campaign sync.WaitGroup
		campaign.Go(func() { r.pushCampaign(phones, batchSize, low) })
		isDone := func() bool { return r.apns.count.Load() >= int64(phones) }
		for len(deadlines) < maxCodes && r.err() == nil && !r.poll(time.Second, isDone) {
			key := r.inbox(phones + len(deadlines))
			deadlines = append(deadlines, time.Now().Add(time.Second))
			r.push(message(key, high))
		}
		campaign.Wait()
		r.awaitPhones(func() bool { return r.apns.count.Load() == int64(phones+len(deadlines)) })
	})
	var onPhone, onWebhook, last time.Duration
	delays := make([]time.Duration, len(deadlines))
	for i, due := range deadlines {
		delays[i] = r.awaitPhone(phones + i).Sub(due)
		onPhone = max(onPhone, delays[i])
		onWebhook = max(onWebhook, hook.awaitEvent(r.inbox(phones+i)).Sub(due))
	}
	events := float64(hook.count.Load()) / (time.Since(began) - time.Second).Seconds()
	hook.isFast.Store(true) // The remaining events are only checked.
	for i := range phones {
		last = max(last, r.awaitPhone(i).Sub(began))
		hook.awaitEvent(r.inbox(i))
	}
	r.note("the latest of %d codes is %.2f s late on its phone, and %.2f s at the webhook", len(deadlines), onPhone.Seconds(), onWebhook.Seconds())
	slices.Sort(delays)
	if len(delays) > 0 {
		r.note("the median code is %.2f s late on its phone", delays[len(delays)/2].Seconds())
	}
	r.note("%.0f phones and %.0f events a second", float64(phones)/(last-time.Second).Seconds(), events)
}

// pushCampaign pushes to the inboxes of the first users. Only single pushes are concurrent.
func (r *rig) pushCampaign(users, batchSize int, options string) {
	if batchSize == 1 {
		r.each(users, func(i int) { r.push(message(r.inbox(i), options)) })
		return
	}
	inBatches(users, batchSize, r.push, func(i int) string { return message(r.inbox(i), options) })
}

// mockWebhook accepts one event for each key.
type mockWebhook struct {
	rig      *rig
	arrivals sync.Map // the time.Time of each key's event
	count    atomic.Int64
	isFast   atomic.Bool // eventTime does not apply
}

// startWebhook restarts the nodes with a webhook.
func (r *rig) startWebhook() *mockWebhook {
	hook := &mockWebhook{rig: r}
	server := httptest.NewServer(hook)
	r.cleanups = append(r.cleanups, server.Close)
	secret := "whsec_" + base64.StdEncoding.EncodeToString([]byte(r.apiKey[:32]))
	r.writeFile("gopush.toml", fmt.Appendf(nil, "webhook.url = %q\nwebhook.secret = %q\n%s", server.URL, secret, r.readFile("gopush.toml")))
	for _, n := range r.cluster {
		if r.check(n.cmd.Process.Signal(syscall.SIGTERM)) && r.check(n.cmd.Wait()) {
			r.startNode(n)
		}
	}
	return hook
}

func (m *mockWebhook) ServeHTTP(_ http.ResponseWriter, request *http.Request) {
	var body struct{ Events []struct{ Key string } }
	m.rig.check(json.NewDecoder(request.Body).Decode(&body))
	for _, e := range body.Events {
		if _, isRepeated := m.arrivals.LoadOrStore(e.Key, time.Now()); isRepeated {
			m.rig.fail(fmt.Errorf("the event of %q was repeated", e.Key))
		}
	}
	m.count.Add(int64(len(body.Events)))
	if !m.isFast.Load() {
		time.Sleep(time.Duration(len(body.Events)) * eventTime)
	}
}

// awaitEvent returns the time at which the event of a key has arrived.
func (m *mockWebhook) awaitEvent(key string) (at time.Time) {
	m.rig.await("an event", func() (ok bool) {
		value, _ := m.arrivals.Load(key)
		at, ok = value.(time.Time)
		return ok
	})
	return at
}
