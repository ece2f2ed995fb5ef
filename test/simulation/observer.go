package simulation

import (
	"cmp"
	"encoding/json"
	"fmt"
	"slices"
	"strings"
	"time"

	"gopush/internal/feature/events"
	"gopush/internal/store"
	"gopush/test/simulation/client"
	"gopush/test/simulation/database"
	"gopush/test/simulation/ledger"
	"gopush/test/simulation/network"
	"gopush/test/simulation/trace"
)

// storeObserver records what the store really does with the keys and the events. It implements
// database.Observer.
type storeObserver struct {
	world *world
	keys  map[string]*key
	users map[string]*subscriber
	reads map[read]int // how often each has happened
}

type read struct {
	from      network.Host
	call, key string
	last      int64
}

// maxEqualReads keeps polling out of the trace.
const maxEqualReads = 4

func newStoreObserver(w *world) *storeObserver {
	return &storeObserver{w, map[string]*key{}, map[string]*subscriber{}, map[read]int{}}
}

func (o *storeObserver) OnRead(from network.Host, call, key string, last int64, err error) {
	k, r := o.keys[key], read{from, call, key, last}
	if k != nil && o.reads[r] < maxEqualReads {
		o.reads[r]++
		k.tracef("store: %s from @%d finds %d: %v", call, from, last, err)
	}
}

func (o *storeObserver) OnAppend(from network.Host, e store.Entry, err error) {
	if e.Key == events.Key && err == nil {
		o.recordEvent(e.Payload)
	}
	k := o.keys[e.Key]
	if k == nil {
		return
	}
	number := client.ParsePayload(string(e.Payload))
	k.tracef("store: Append from @%d of push %d as %d, epoch %d: %v", from, number, e.ID, cmp.Or(e.Owner, new(store.Owner)).Epoch, err)
	if err != nil {
		return
	}

	if number >= len(k.ledger.Pushes) {
		o.world.report(k.name, fmt.Errorf("phantom: nobody has pushed %.20q", e.Payload))
		return
	}
	p := k.ledger.Pushes[number]
	p.StoredIDs = append(p.StoredIDs, e.ID)
	k.stored = append(k.stored, p)
	if e.MaxStored > 0 && len(k.stored) > e.MaxStored {
		k.stored[0].IsTrimmed = true
		k.stored = k.stored[1:]
	}
	o.world.exception.noteStored(from, p)
}

func (o *storeObserver) OnDelete(key string, id int64) {
	k := o.keys[key]
	if k == nil {
		return
	}

	k.tracef("store: %d is deleted", id)
	o.world.counts.deletions++
	i := slices.IndexFunc(k.stored, func(p *ledger.Push) bool { return slices.Contains(p.StoredIDs, id) })
	k.stored[i].IsTrimmed = true
	k.stored = slices.Delete(k.stored, i, i+1)
}

// OnItem checks the position of a device, whose format is described in package positions.
func (o *storeObserver) OnItem(it store.Item) {
	name, isPosition := strings.CutPrefix(it.Set, "receipts:key:")
	k := o.keys[name]
	if !isPosition || k == nil || it.Version == 0 {
		return
	}
	for _, s := range k.subscribers {
		if s.device != nil && strings.HasSuffix(it.Name, "\xff"+s.subscription.Device) {
			k.tracef("store: %s is saved at %d", s.name, it.Version)
			o.world.counts.positions++
			o.world.report(k.name, s.device.CheckPosition(it.Version))
		}
	}
}

func (o *storeObserver) Hold(from network.Host, key string, step database.Step) <-chan time.Time {
	if k := o.keys[key]; k != nil {
		return k.traps.holdCall(o.world.cluster.on(from), step)
	}
	return nil
}

func (o *storeObserver) OnLease(from network.Host) {
	if p := o.world.cluster.on(from); p != nil {
		o.world.exception.endSilence(p)
	}
}

// recordEvent checks that the events of each user alternate.
func (o *storeObserver) recordEvent(payload []byte) {
	var event struct{ Type, User string }
	o.world.report(trace.Cluster, json.Unmarshal(payload, &event))
	s, isOnline := o.users[event.User], event.Type == "user.online"
	if s == nil || !isOnline && event.Type != "user.offline" {
		return
	}

	s.key.tracef("event: %s", payload)
	o.world.counts.events++
	if s.isReportedOnline == isOnline {
		o.world.report(s.key.name, fmt.Errorf("event: %s for %s is out of turn", event.Type, s.name))
	}
	s.isReportedOnline = isOnline
}
