package contract

import (
	"fmt"
	"maps"
	"slices"
	"strings"

	"gopush/internal/testkit/contract"
)

// The faults that these scenarios look for are races, so each cell makes several requests.
const requestsBesideWriter = 8

// oneValueNamespaces has the settings that the guide to rooms gives a price.
const oneValueNamespaces = `[[namespace]]
prefix = "price:"
subscribe = "users"
recovery = "cache"
max_stored = 1
deltas = true
[[namespace]]
prefix = "` + contract.PusherPrefix + `private-cache-"
recovery = "cache"
max_stored = 1
`

// readingScenarios returns the scenarios in which clients read while the backend writes. Redis is
// the store whose reads take the most steps.
func readingScenarios() []scenario {
	all := []scenario{
		{name: "pushes", applies: returnsSeries, run: readBesidePushes, settings: settings{store: inRedis}},
		{name: "replacements", applies: readsWholeKey, run: readBesideReplacements, settings: settings{store: inRedis}},
		{name: "replacements-embedded", applies: readsWholeKey, run: readBesideReplacements, settings: settings{store: onDisk}},
	}
	for name, kind := range allStores {
		all = append(all, scenario{
			name: "one-value-" + name, applies: resumesInCache, run: resumeBesideNewValues,
			settings: settings{store: kind, namespaces: oneValueNamespaces},
		})
	}
	return all
}

// returnsSeries reports whether p returns stored messages of a key that keeps more than one.
func returnsSeries(p *contract.Path) bool { return p.Start != contract.Now && p.Name != "pusher-cache" }

// readsWholeKey reports whether a new client of p gets or counts all messages of a short key.
func readsWholeKey(p *contract.Path) bool {
	selects := p.Start == contract.AfterLastVisit || p.Name == "pusher-cache" || p.Name == "xautoclaim"
	return readsStoredMessages(p) && !p.UsesStreams && !selects
}

func resumesInCache(p *contract.Path) bool {
	if p.Protocol == contract.Pusher {
		return p.Name == "pusher-cache"
	}
	return p.IsLive() && p.Start == contract.AfterPosition && !p.UsesStreams
}

// A writer changes a key while clients read it.
type writer struct {
	room    *room
	next    func(number int) contract.Message // stores the message with the given number
	written []contract.Message
}

func (w *writer) write(count int) {
	for range count {
		w.written = append(w.written, w.next(len(w.written)))
	}
}

// race makes the client's request while the backend writes. It returns the numbers of the messages
// that the client has got, and a fault if they are out of order, or the client is told of a gap.
func (w *writer) race(client *contract.Client) (got []int, fault string) {
	c := w.room.c

	client.Send()
	for n := 0; n < 10 && !client.IsAnswered(); n++ {
		w.write(1)
	}
	w.write(3) // Most subscriptions read the store after their answer.
	if !client.Answer() {
		c.t.Fatalf("a client with access is refused, and has got %s", client)
	}
	if c.path.IsLive() && !c.gets(client, w.room.latest) {
		return nil, fmt.Sprintf("the subscription has ended: %s", client)
	}

	got = w.numbersIn(strings.Join(client.Frames(), "\n"))
	if c.path.Protocol == contract.Centrifuge && c.path.UsesStreams {
		got = slices.Compact(slices.Sorted(slices.Values(got))) // The SDK merges a read and a subscription.
	}
	if !c.path.IsLive() && len(got) > 1 && got[0] > got[1] {
		slices.Reverse(got) // Some reads return the newest message first.
	}
	switch {
	case client.HasGapNotice() || client.Has("pusher:cache_miss"):
		return got, fmt.Sprintf("the client is told that messages are missing: %s", client)
	case !slices.IsSorted(got) || len(slices.Compact(slices.Clone(got))) < len(got):
		return got, fmt.Sprintf("the client gets the messages %v", got)
	}
	return got, ""
}

// numbersIn returns the numbers of the messages in the order in which the text has them.
func (w *writer) numbersIn(text string) (numbers []int) {
	byOffset := map[int]int{}
	for number, m := range w.written {
		for rest, found := text, true; found; {
			if _, rest, found = strings.Cut(rest, m.Text); found {
				byOffset[len(text)-len(rest)] = number
			}
		}
	}
	for _, offset := range slices.Sorted(maps.Keys(byOffset)) {
		numbers = append(numbers, byOffset[offset])
	}
	return numbers
}

// checkRepeatedly makes one check that fails with the first fault of several requests.
func (c *cell) checkRepeatedly(request func() (fault string)) {
	c.check("read", func() string {
		for range requestsBesideWriter {
			if fault := request(); fault != "" {
				return fault
			}
		}
		return ""
	})
}

// readBesidePushes lets each client miss two messages, while further ones follow.
func readBesidePushes(c *cell) {
	r := c.newRoom(c.namespaceFor(c.kind))
	w := &writer{room: r, next: func(int) contract.Message { return r.push() }}
	w.write(1)
	r.prepare()
	c.checkRepeatedly(func() string {
		client, first := r.absentUser(), len(w.written)
		defer client.Disconnect()
		client.After = r.latest
		w.write(2)
		got, fault := w.race(client)
		switch {
		case fault != "":
			return fault
		case len(got) == 0 || got[len(got)-1]-got[0] != len(got)-1:
			return fmt.Sprintf("the client gets the messages %v, want a series without holes", got)
		case c.path.Start == contract.AfterPosition && (got[0] != first || len(got) < 2):
			return fmt.Sprintf("the client gets the messages %v, want those from %d on", got, first)
		}
		return ""
	})
}

// readBesideReplacements replaces the rows of a table in turn. A read must have one version of each
// row, and a subscriber must end up with the current ones.
func readBesideReplacements(c *cell) {
	const rows = 5
	r := c.newRoom(c.namespaceFor(c.kind))
	w := &writer{room: r, next: func(number int) contract.Message {
		return r.pushWith(fmt.Sprint("3600&replace=row", number%rows), 0)
	}}
	w.write(rows)
	c.checkRepeatedly(func() string {
		client := r.newUser()
		defer client.Disconnect()
		got, fault := w.race(client)
		if fault != "" {
			return fault
		}

		if c.path.Kind == contract.Count {
			if client.Count() != rows {
				return fmt.Sprintf("the client counts %d messages, want %d", client.Count(), rows)
			}
			return ""
		}
		if c.path.IsLive() {
			got = got[max(len(got)-rows, 0):]
		}
		if len(got) != rows || got[rows-1]-got[0] != rows-1 {
			return fmt.Sprintf("the client has the messages %v, want %d successive ones", got, rows)
		}
		return ""
	})
}

// resumeBesideNewValues resumes in a key whose only message is trimmed by each push.
func resumeBesideNewValues(c *cell) {
	r := c.newRoom("price:")
	w := &writer{room: r, next: func(int) contract.Message { return r.push() }}
	w.write(2)
	c.checkRepeatedly(func() string {
		client := r.newUser()
		defer client.Disconnect()
		client.After = w.written[0]
		_, fault := w.race(client)
		return fault
	})
}
