package ledger

import (
	"fmt"
	"math"
	"slices"
)

// A View is a sequence of messages that must have no silent gap. A client that resumes has one view
// for all its connections.
type View struct {
	// Excuses reports whether an exception of the guarantees lets the client miss a stored message.
	Excuses func(*Push) bool

	key        *Key
	client     string
	firstOwed  int            // the number of the first push that began after the client had subscribed
	notOwed    map[*Push]bool // what a device had acknowledged before this view began
	deliveries []delivery
	gaps       []gap
}

type delivery struct {
	id     int64
	number int
}

// A gap is a gap notice. It covers the trimmed messages between the delivery before it and the
// next delivery of a stored message, if their pushes had begun.
type gap struct {
	deliveries, pushes int
	isForBacklog       bool // it also covers such messages after that next delivery
}

// NewView adds the view of a client that has not subscribed yet.
func (k *Key) NewView(client string) *View {
	v := &View{key: k, client: client, firstOwed: math.MaxInt, Excuses: func(*Push) bool { return false }}
	k.views = append(k.views, v)
	return v
}

// Subscribe records that the subscription is confirmed. The client is owed all later pushes.
func (v *View) Subscribe() { v.firstOwed = min(v.firstOwed, len(v.key.Pushes)) }

// SubscribeFromStart records that the client is owed all pushes.
func (v *View) SubscribeFromStart() { v.firstOwed = 0 }

// Receive records a message.
func (v *View) Receive(id int64, number int) {
	v.deliveries = append(v.deliveries, delivery{id, number})
}

// ReceiveGap records a gap notice.
func (v *View) ReceiveGap() {
	v.gaps = append(v.gaps, gap{deliveries: len(v.deliveries), pushes: len(v.key.Pushes)})
}

// ReceiveGapForBacklog records a gap notice that stands for all gaps among the messages so far. A
// Centrifuge client gets such a notice when it subscribes, and then reloads its state.
func (v *View) ReceiveGapForBacklog() {
	v.ReceiveGap()
	v.gaps[len(v.gaps)-1].isForBacklog = true
}

// Has reports whether the client has received p.
func (v *View) Has(p *Push) bool {
	return slices.ContainsFunc(v.deliveries, func(d delivery) bool { return d.number == p.Number })
}

// Awaits reports whether p is stored, and has yet to reach the client.
func (v *View) Awaits(p *Push) bool {
	place, isMissing := v.findMissing(p)
	return isMissing && place == len(v.deliveries) && !v.Excuses(p)
}

// findMissing reports whether the client is owed the stored message of p, and has received neither
// that message nor a gap notice for it. It also returns how many deliveries precede the message.
func (v *View) findMissing(p *Push) (place int, isMissing bool) {
	if len(p.StoredIDs) == 0 || v.notOwed[p] {
		return 0, false
	}
	for _, d := range v.deliveries {
		if d.number == p.Number {
			return 0, false
		}
		if d.id <= p.StoredIDs[0] {
			place++
		}
	}

	isOwed := p.Number >= v.firstOwed || place > 0
	isReported := p.IsTrimmed && slices.ContainsFunc(v.gaps, func(g gap) bool {
		if p.Number >= g.pushes || g.deliveries > place {
			return false
		}
		return g.isForBacklog || !slices.ContainsFunc(v.deliveries[g.deliveries:place], v.isStored)
	})
	return place, isOwed && !isReported
}

func (v *View) isStored(d delivery) bool {
	return d.number >= len(v.key.Pushes) || !v.key.Pushes[d.number].IsUnstored
}

func (v *View) check() error {
	for i, d := range v.deliveries {
		if d.number >= len(v.key.Pushes) {
			return fmt.Errorf("phantom: %s got push %d, which nobody has sent", v.client, d.number)
		}
		switch p := v.key.Pushes[d.number]; {
		case slices.ContainsFunc(v.deliveries[:i], func(earlier delivery) bool { return earlier.number == d.number }):
			return fmt.Errorf("duplicate: %s got push %d twice", v.client, d.number)
		case i > 0 && d.id <= v.deliveries[i-1].id:
			return fmt.Errorf("order: %s got the ID %d after %d", v.client, d.id, v.deliveries[i-1].id)
		case !p.IsUnstored && !slices.Contains(p.StoredIDs, d.id):
			return fmt.Errorf("phantom: %s got push %d as %d, which is not stored", v.client, d.number, d.id)
		}
	}

	for _, p := range v.key.Pushes {
		if place, isMissing := v.findMissing(p); isMissing && place < len(v.deliveries) && !v.Excuses(p) {
			return fmt.Errorf("silent gap: %s has skipped push %d", v.client, p.Number)
		}
	}
	return nil
}
