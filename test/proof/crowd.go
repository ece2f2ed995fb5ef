package proof

import (
	"context"
	"hash/fnv"
	"math/rand/v2"
	"sync"
)

// dialects returns the subscriber protocols that do not have noticesOnly set.
func dialects() []*dialect {
	return []*dialect{
		{name: "legacy RESP", resumes: true, told: true, listen: listenRESP},
		{name: "legacy WebSocket", resumes: true, told: true, listen: listenWebSocket},
		{name: "Go SDK", resumes: true, told: true, listen: listenSDK},
		{name: "XREAD", resumes: true, stored: true, listen: listenXRead},
		{name: "XREADGROUP", resumes: true, stored: true, group: true, listen: listenGroup},
		{name: "SUBSCRIBE", listen: listenSubscribe},
	}
}

// noticeDialects returns the dialects that have noticesOnly set.
func noticeDialects() []*dialect {
	return append(centrifugeDialects(), &dialect{name: "EventSource", noticesOnly: true, listen: listenEventSource})
}

// ways returns the protocols that pushers use.
func ways() []*way {
	return []*way{
		{name: "HTTP v1", idem: true, push: pushV1},
		{name: "legacy HTTP", quoted: true, idem: true, push: pushLegacy},
		{name: "XADD", idem: true, push: pushXAdd},
		{name: "PUBLISH", liveOnly: true, push: pushPublish},
	}
}

// draw returns the random number generator for one actor of the run. It depends only on the seed
// and on the actor's kind and number.
func (r *run) draw(what string, number int) *rand.Rand {
	h := fnv.New64a()
	h.Write([]byte(what))
	return rand.New(rand.NewPCG(r.cfg.Seed^h.Sum64(), uint64(number)))
}

// gather creates the configured number of devices for each protocol and spreads them over the keys.
func (r *run) gather() {
	keys := r.loadKeys()
	for _, how := range dialects() {
		for i := range r.cfg.Load.Devices {
			r.addDevice(how, keys[i%len(keys)]).slack = i/len(keys)%2 == 0
		}
	}
	// These dialects are variants of two protocols, so each needs fewer devices.
	for _, how := range noticeDialects() {
		for range (r.cfg.Load.Devices + 2) / 3 {
			i := len(r.devices)
			d := r.addDevice(how, keys[i%len(keys)])
			d.slack = d.draw.IntN(2) == 0
			if d.draw.IntN(3) == 0 {
				d.rate = slowRate
			}
			if d.draw.IntN(3) == 0 && len(keys) > 1 {
				d.second = keys[(i+1)%len(keys)]
			}
		}
	}
	r.addRareDevices()
	r.roaming = len(r.devices)
	r.prepareScenarios()
}

// addDevice adds a device to the run. The device is not connected.
func (r *run) addDevice(how *dialect, key *keyLog) *device {
	number := len(r.devices)
	d := &device{
		r: r, number: number, how: how, key: key, draw: r.draw("device", number),
		has: map[int]bool{}, positions: map[string]streamPosition{},
	}
	r.devices = append(r.devices, d)
	return d
}

// loadKeys returns the keys of the random load. The other keys are rare or belong to scenarios.
func (r *run) loadKeys() []*keyLog { return r.ledger.keys[:r.cfg.Load.Keys] }

// start runs the devices, which connect and disconnect until ctx ends. The returned function waits
// for them to finish.
func (r *run) start(ctx context.Context) (wait func()) {
	for _, d := range r.devices[:r.roaming] {
		r.listening.Go(func() { d.run(ctx) })
	}
	return r.listening.Wait
}

// push runs all pushers until ctx ends.
func (r *run) push(ctx context.Context) {
	var all sync.WaitGroup
	for i, how := range ways() {
		for j := range r.cfg.Load.Pushers {
			p := r.newPusher(i*r.cfg.Load.Pushers+j, how)
			all.Go(func() { p.run(ctx) })
		}
	}
	all.Go(func() { r.garden(ctx) })
	all.Go(func() { r.pushToRareKeys(ctx) })
	all.Wait()
}
