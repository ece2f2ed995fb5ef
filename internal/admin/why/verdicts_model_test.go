package why_test

import (
	"fmt"
	"math/rand/v2"
	"net/netip"
	"slices"
	"time"

	"gopush/internal/admin/why"
	"gopush/internal/gateway/records"
	"gopush/internal/message"
)

// fleet models the devices of one key, with their receipts. Unlike the type model, it tells a
// message that has reached a device's machine from one that the device's app has handled.
type fleet struct {
	*rand.Rand
	now     time.Time
	devices []*device
	links   []*link
	pushed  []int64
	// wasStored holds the IDs of the messages that were stored, even if they are gone.
	wasStored map[int64]bool
	saved     map[message.Holder]why.Position
	facts     why.Facts
	// losesRecords means that the nodes drop their older records. Only records can show that a receipt
	// has skipped a stored message, so all messages are then stored, and devices with receipts resume.
	losesRecords bool
}

// A kind is a way in which a device subscribes and acknowledges.
type kind int

const (
	tcpWithReceipts  kind = iota // resumes from its own saved ID, and names itself only in receipts
	eventsWithDevice             // resumes from its position, and acknowledges over HTTP
	centrifugeAuto               // resumes from its position, and its pongs acknowledge, also gaps
	centrifugeManual             // resumes from its position, and answers pings before it has handled
	page                         // sends no receipts, and forgets its last ID when it restarts
	numKinds
)

func (k kind) protocol() string {
	return [...]string{"tcp", "stream", "centrifuge", "centrifuge", "centrifuge"}[k]
}

type device struct {
	kind    kind
	index   byte
	user    string // empty if the device has only a token
	name    string
	proxied bool
	host    byte
	token   uint32

	last        int64 // the ID that the app has saved
	arrived     map[int64]bool
	handled     map[int64]bool
	link        *link     // nil while the device is offline
	memberSince time.Time // since when the device has had a position, or zero
}

func (d *device) holder() message.Holder {
	if d.user != "" {
		return message.Holder{User: d.user, Device: d.name}
	}
	return message.Holder{Token: uint64(d.token) << 32, Device: d.name}
}

// A link is a connection, together with the record that its node keeps.
type link struct {
	records.Record
	device   *device
	isBusy   bool // the machine receives messages, but the app does not get to handle them
	isCutOff bool // the device has lost its network, and the node has not noticed
	cutOffAt time.Time
}

func newFleet(seed uint64, losesRecords bool) *fleet {
	w := &fleet{Rand: rand.New(rand.NewPCG(seed, 2)), now: time.Unix(1_797_000_000, 0), saved: map[message.Holder]why.Position{}, wasStored: map[int64]bool{}}
	w.losesRecords = losesRecords
	for i := range byte(1 + w.IntN(4)) {
		d := &device{
			kind: kind(w.IntN(int(numKinds))), index: i, name: fmt.Sprint("d", i), proxied: w.IntN(3) == 0,
			token: 1000 * uint32(i+1), arrived: map[int64]bool{}, handled: map[int64]bool{},
		}
		if w.IntN(3) > 0 {
			d.user = fmt.Sprint("u", w.IntN(4)) // Some users have several devices.
		}
		w.devices = append(w.devices, d)
		w.wait()
		w.connect(d)
	}
	return w
}

func (w *fleet) wait() { w.now = w.now.Add(time.Duration(1+w.IntN(90_000)) * time.Millisecond) }

func (w *fleet) step() {
	w.wait()
	d := w.devices[w.IntN(len(w.devices))]
	l := d.link
	switch n := w.IntN(20); {
	case n < 6:
		w.push(w.IntN(8) > 0 || w.losesRecords)
	case n < 8:
		w.removeMessage()
	case n == 8 && w.IntN(2) == 0:
		w.killNode(fmt.Sprint("n", w.IntN(3)))
	case l == nil:
		if w.IntN(5) == 0 {
			w.changeToken(d)
		}
		w.connect(d)
	case l.isCutOff:
		w.timeOut(l)
	case n < 12:
		w.close(l, "peer_closed") // The app restarts, and loses what it has not handled.
	case n == 12:
		l.isBusy = true
	case n == 13:
		l.isCutOff, l.cutOffAt = true, w.now
	}
}

func (w *fleet) push(isStored bool) {
	id := message.IDAt(w.now)
	w.pushed = append(w.pushed, id)
	if isStored {
		w.facts.Stored = append(w.facts.Stored, why.Message{ID: id, Prev: w.facts.Last, Bytes: 80, CompressedBytes: 50, Expires: w.now.Add(99 * time.Hour)})
		w.facts.Last, w.wasStored[id] = id, true
	}
	for _, l := range w.links {
		if l.Open {
			w.send(l, id)
		}
	}
}

func (w *fleet) send(l *link, id int64) {
	d := l.device
	l.Sent = id
	if l.isCutOff {
		if !l.Proxied { // A proxy acknowledges what its client never gets.
			l.Unacknowledged += 100
		}
		return
	}

	d.arrived[id] = true
	if d.kind == centrifugeManual || l.Protocol == "centrifuge" && !l.isBusy {
		l.Confirmed = id
	}
	if !l.isBusy {
		d.handled[id], d.last = true, id
		w.acknowledge(d, min(id, w.facts.Last)) // A receipt for an unstored message names the last stored one.
	}
}

func (w *fleet) acknowledge(d *device, id int64) {
	if p, isSaved := w.saved[d.holder()]; d.kind != page && (!isSaved || id > p.ID) {
		w.saved[d.holder()] = why.Position{Holder: d.holder(), ID: id, Time: w.now}
	}
}

func (w *fleet) connect(d *device) {
	w.acknowledge(d, 0)
	if d.kind != page && d.memberSince.IsZero() {
		d.memberSince = w.now
	}
	if w.IntN(4) == 0 {
		d.host++
	}
	l := &link{
		device: d,
		Node:   fmt.Sprint("n", w.IntN(3)), Address: netip.AddrPortFrom(netip.AddrFrom4([4]byte{10, 0, d.index, d.host}), 1),
		Protocol: d.kind.protocol(), Proxied: d.proxied, User: d.user, Token: d.token, Began: w.now, After: d.last, Open: true,
	}
	d.link, w.links = l, append(w.links, l)

	switch d.kind {
	case tcpWithReceipts, page:
		// Only a user's records are sure to show that a device with receipts has not resumed.
		if mayForget := d.kind == page || d.user != "" && !w.losesRecords; mayForget && w.IntN(4) == 0 {
			l.After, l.From = records.AfterNothing, w.facts.Last
			if len(w.pushed) > 0 {
				l.From = w.pushed[len(w.pushed)-1]
			}
			return
		}
	default:
		l.Device, l.After = d.name, w.saved[d.holder()].ID
	}
	if l.Protocol == "centrifuge" {
		w.skipGap(l)
	}

	l.From = l.After
	for _, m := range w.facts.Stored {
		if m.ID > l.After {
			w.send(l, m.ID)
		}
	}
}

// skipGap starts a Centrifuge subscription just before the first message that it gets.
func (w *fleet) skipGap(l *link) {
	start := w.facts.Last
	if at := slices.IndexFunc(w.facts.Stored, func(m why.Message) bool { return m.ID > l.After }); at >= 0 {
		start = w.facts.Stored[at].Prev
	}
	if start > l.After {
		l.After = start
		if l.device.kind == centrifugeAuto {
			w.acknowledge(l.device, start)
		}
	}
}

// changeToken gives an offline device a new token, and revokes the old one.
func (w *fleet) changeToken(d *device) {
	if d.user == "" {
		delete(w.saved, d.holder())
		d.memberSince = time.Time{}
	}
	d.token++
}

func (w *fleet) close(l *link, reason string) {
	l.Open, l.Ended, l.Reason, l.device.link = false, w.now, reason, nil
}

func (w *fleet) timeOut(l *link) {
	l.Silent = w.now.Sub(l.cutOffAt)
	w.close(l, "heartbeat_timeout")
}

func (w *fleet) killNode(node string) {
	for _, l := range w.links {
		if l.Open && l.Node == node {
			w.close(l, "")
			l.Ended, l.KilledBefore = time.Time{}, w.now.Add(time.Second)
			l.Sent, l.Unacknowledged, l.Confirmed = 0, 0, 0
		}
	}
	w.now = w.now.Add(2 * time.Second)
}

// removeMessage lets any message expire, or deletes it.
func (w *fleet) removeMessage() {
	if len(w.facts.Stored) == 0 {
		return
	}
	at := w.IntN(len(w.facts.Stored))
	if w.IntN(4) == 0 {
		w.facts.Deletions = append(w.facts.Deletions, why.Deletion{Time: w.now, By: "shop", IDs: []int64{w.facts.Stored[at].ID}})
	}
	w.facts.Stored = slices.Delete(w.facts.Stored, at, at+1)
}

// collectFacts returns what the nodes know at present.
func (w *fleet) collectFacts() why.Facts {
	f := w.facts
	f.Now = w.now
	for _, l := range slices.Backward(w.links) {
		r := l.Record
		if r.Open && r.Proxied && l.isCutOff {
			r.Silent = w.now.Sub(l.cutOffAt)
		}
		f.Records = append(f.Records, r)
	}
	if w.losesRecords {
		f.Since = w.now.Add(-time.Duration(w.IntN(20)) * time.Minute)
		f.Records = slices.DeleteFunc(f.Records, func(r records.Record) bool {
			return !r.Open && r.Ended.Before(f.Since) && r.KilledBefore.Before(f.Since)
		})
	}
	for _, d := range w.devices {
		if p, isSaved := w.saved[d.holder()]; isSaved {
			f.Positions = append(f.Positions, p)
		}
	}
	return f
}

func (w *fleet) String() (text string) {
	for _, m := range w.facts.Stored {
		text += fmt.Sprintf("kept %d after %d\n", m.ID, m.Prev)
	}
	for _, l := range w.links {
		d := l.device
		text += fmt.Sprintf("%s of %q, kind %d, proxied %t: %s token %d from %d (after %d) to %d %q, sent %d, busy %t, cut off %t\n",
			d.name, d.user, d.kind, d.proxied, l.Address, l.Token, message.IDAt(l.Began), l.After, message.IDAt(l.Ended), l.Reason, l.Sent, l.isBusy, l.isCutOff)
	}
	for _, p := range w.collectFacts().Positions {
		text += fmt.Sprintf("position of %s: %d since %d\n", p.Device, p.ID, message.IDAt(p.Time))
	}
	return text
}
