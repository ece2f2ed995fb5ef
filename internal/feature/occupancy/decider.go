package occupancy

import (
	"cmp"
	"context"
	"fmt"
	"slices"
	"strconv"
	"sync"
	"sync/atomic"
	"time"

	"gopush/internal/feature/events"
	"gopush/internal/peers"
	"gopush/internal/store"
)

// decider decides whether a user or key has appeared in the cluster or disappeared from it, and
// appends the event for that. It works only on the leader.
type decider struct {
	cfg  Config
	ask  peers.Procedure[question, []bool]
	turn chan struct{} // capacity 1; full while a batch is decided, so that batches do not overlap
	// needsSweep means that the event for a departure may be missing, so all stored names must be
	// checked again; see decider.sweep.
	needsSweep atomic.Bool
	hasDecided atomic.Bool // a batch was decided since the node last stood by
	schedule   schedule
	origin     int64 // the Version of the item originName, or 0; guarded by "turn"

	mu           sync.Mutex // guards the following fields
	members      []string   // the names of the cluster's nodes, as observeMembers last saw them
	memberChange hold       // the hold that began when that list of nodes last changed
}

func newDecider(cfg Config, answer func(context.Context, question) ([]bool, error)) *decider {
	return &decider{cfg: cfg, ask: peers.NewProcedure(cfg.Nodes, cfg.label()+".ask", answer), turn: make(chan struct{}, 1)}
}

// observeMembers returns the cluster's nodes, and the hold that began when they last changed.
func (d *decider) observeMembers() ([]string, hold) {
	d.mu.Lock()
	defer d.mu.Unlock()
	if members := d.cfg.Nodes.Members(); !slices.Equal(members, d.members) {
		now := time.Now()
		d.members, d.memberChange = members, hold{now.UnixMilli(), now.Add(d.cfg.Grace()).UnixMilli()}
	}
	return d.members, d.memberChange
}

// handleReport processes the changes of one node.
func (d *decider) handleReport(ctx context.Context, changes []change) (struct{}, error) {
	undecided, err := d.decide(ctx, changes)
	if undecided != nil {
		// Leave the departures to a later sweep, and let the report succeed. Otherwise one node
		// that does not answer would delay the arrivals on all other nodes.
		d.needsSweep.Store(true)
	}
	return struct{}{}, err
}

// decide appends the events for a batch of changes, each for a different user or key. If it cannot
// confirm the departures, for example because a node does not answer, it still processes the
// arrivals, and returns the cause in the result "undecided".
func (d *decider) decide(ctx context.Context, changes []change) (undecided, err error) {
	select {
	case d.turn <- struct{}{}:
		defer func() { <-d.turn }()
	case <-ctx.Done():
		return nil, ctx.Err()
	}
	if !d.cfg.Nodes.Leads(events.Key) {
		return nil, events.ErrNotLeader
	}
	defer d.hasDecided.Store(true)
	records, err := d.load(ctx, changes)
	if err != nil {
		return nil, err
	}
	var arrivals []record
	var departures []departure
	for i, c := range changes {
		switch r := records[i]; {
		case c.IsPresent && !r.isPresent():
			arrivals = append(arrivals, r.first(d.origin).next(c.Time))
		case !c.IsPresent && r.isPresent():
			departures = append(departures, departure{r, c.Time})
		}
	}
	gone, undecided := d.confirmDepartures(ctx, departures)
	next := append(arrivals, gone...)
	if err := d.save(ctx, next); err != nil {
		return undecided, err
	}
	return undecided, d.complete(ctx, next)
}

// load returns the stored record for each change. If the event of a record is still pending, load
// appends it first.
func (d *decider) load(ctx context.Context, changes []change) ([]record, error) {
	names := make([]string, len(changes))
	for i, c := range changes {
		names[i] = string(c.Name)
	}
	items, err := d.cfg.Items.GetItems(ctx, d.cfg.recordSet(), append(names, originName))
	if err != nil {
		return nil, fmt.Errorf("read from the store: %w", err)
	}
	if err := d.setOrigin(ctx, items[len(names)]); err != nil {
		return nil, err
	}
	records := make([]record, len(names))
	var pending []record
	for i, name := range names {
		if records[i] = parseRecord(name, items[i]); !records[i].isAppended {
			pending = append(pending, records[i])
		}
	}
	return records, d.complete(ctx, pending)
}

// setOrigin sets d.origin from the stored item, which it creates if it is nil. If the origin has
// changed, the store has lost the records. The users and keys that have left since will then get no
// event, so the backend is told, and the present ones are reported again.
func (d *decider) setOrigin(ctx context.Context, item *store.Item) error {
	if item == nil {
		created, _, err := d.cfg.Items.CreateItem(ctx, store.Item{Set: d.cfg.recordSet(), Name: originName, Version: numberAt(time.Now())})
		if err != nil {
			return fmt.Errorf("write to the store: %w", err)
		}
		item = &created
	}
	if d.origin != 0 && d.origin != item.Version {
		d.needsSweep.Store(true)
		if err := d.cfg.Events.Append(ctx, events.Loss{Reason: events.StoreLoss}.Event(strconv.FormatInt(item.Version, 10))); err != nil {
			return err
		}
	}
	d.origin = item.Version
	return nil
}

// complete appends the events of pending records, and then stores the records as appended.
func (d *decider) complete(ctx context.Context, pending []record) error {
	if len(pending) == 0 {
		return nil
	}
	slices.SortStableFunc(pending, func(a, b record) int { return cmp.Compare(a.time, b.time) })
	all := make([]events.Event, len(pending))
	for i := range pending {
		all[i], pending[i].isAppended = pending[i].event(d.cfg.label()), true
	}
	if err := d.cfg.Events.Append(ctx, all...); err != nil {
		d.needsSweep.Store(true)
		return err
	}
	return d.save(ctx, pending)
}

func (d *decider) save(ctx context.Context, records []record) error {
	if len(records) == 0 {
		return nil
	}
	items := make([]store.Item, len(records))
	for i, r := range records {
		items[i] = r.item(d.cfg.recordSet())
	}
	if err := d.cfg.Items.PutItems(ctx, items); err != nil {
		d.needsSweep.Store(true)
		return fmt.Errorf("write to the store: %w", err)
	}
	return nil
}

// departure is a user or key that may have left the cluster, and whose last event is an arrival.
type departure struct {
	record
	left int64 // when it left, in Unix milliseconds; 0 if that is unknown
}

// confirmDepartures returns a pending record for each user or key that has really left: no node has
// it, and no hold delays its departure.
func (d *decider) confirmDepartures(ctx context.Context, departures []departure) (gone []record, err error) {
	if len(departures) == 0 {
		return nil, nil
	}
	q := question{Names: make([][]byte, len(departures))}
	for i := range departures {
		q.Names[i] = []byte(departures[i].name)
	}
	asked := time.Now().UnixMilli()
	members, memberChange := d.observeMembers()
	isPresent, err := d.askAll(ctx, members, q)
	if err != nil {
		return nil, err
	}
	// A node stores its hold before it answers, so the holds must be read after the answers.
	holds, err := readHolds(ctx, &d.cfg)
	if err != nil {
		return nil, err
	}
	holds = append(holds, memberChange)
	for i, dep := range departures {
		if !isPresent[i] && !slices.ContainsFunc(holds, func(h hold) bool { return h.covers(dep.time, asked) }) {
			gone = append(gone, dep.next(dep.left))
		}
	}
	return gone, nil
}

// askAll asks the given nodes about the users and keys in q, and reports for each whether any node
// has it. It fails unless all nodes answer.
func (d *decider) askAll(ctx context.Context, members []string, q question) ([]bool, error) {
	// Leave most of the timeout for processing the arrivals.
	ctx, cancel := context.WithTimeout(ctx, d.cfg.Timeout/4)
	defer cancel()
	answers, errs := make([][]bool, len(members)), make([]error, len(members))
	var wg sync.WaitGroup
	for i, member := range members {
		wg.Go(func() { answers[i], errs[i] = d.ask.Call(ctx, member, q) })
	}
	wg.Wait()
	if err := cmp.Or(errs...); err != nil {
		return nil, err
	}
	isPresent := make([]bool, len(q.Names))
	for i, answer := range answers {
		if len(answer) != len(isPresent) {
			return nil, fmt.Errorf("node %s has answered for %d of %d names", members[i], len(answer), len(isPresent))
		}
		for j, has := range answer {
			isPresent[j] = isPresent[j] || has
		}
	}
	return isPresent, nil
}
