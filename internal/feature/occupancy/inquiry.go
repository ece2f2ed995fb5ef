package occupancy

import (
	"cmp"
	"context"
	"fmt"
	"slices"
	"sync"
	"time"
)

// An inquiry finds out which of the names that have left one node have left the whole cluster.
//
// It takes as long as the slowest node needs to answer, so it runs before its batch takes the
// decider's turn. Other batches are decided meanwhile, and an arrival in one of them outdates the
// answers about that name.
type inquiry struct {
	isAbsent map[string]bool // the names that no node is known to have; guarded by decider.mu

	asked        int64  // when the nodes were asked, in Unix milliseconds
	memberChange hold   // memberWatch.change at that time
	holds        []hold // includes memberChange
	err          error  // why the inquiry confirms no departure, or nil
}

// inquire asks all members about the departures among the changes. The caller must pass the result
// to endInquiry.
func (d *decider) inquire(ctx context.Context, changes []change) *inquiry {
	in := &inquiry{isAbsent: map[string]bool{}, asked: time.Now().UnixMilli()}
	var q question
	for _, c := range changes {
		if !c.IsPresent {
			q.Names = append(q.Names, c.Name)
			in.isAbsent[string(c.Name)] = true
		}
	}
	if len(q.Names) == 0 {
		return in
	}

	d.mu.Lock()
	d.inquiries = append(d.inquiries, in)
	d.mu.Unlock()

	members, memberChange := d.members.observe()
	isPresent, err := d.askAll(ctx, members, q)
	if err != nil {
		in.err = err
		return in
	}

	// A node stores its hold before it answers, so the holds must be read after the answers.
	in.holds, in.err = readHolds(ctx, &d.cfg)
	in.holds, in.memberChange = append(in.holds, memberChange), memberChange

	d.mu.Lock()
	defer d.mu.Unlock()
	for i, name := range q.Names {
		if isPresent[i] {
			delete(in.isAbsent, string(name))
		}
	}
	return in
}

// endInquiry is called when the batch of an inquiry has been decided or has failed.
func (d *decider) endInquiry(in *inquiry) {
	_, memberChange := d.members.observe()

	d.mu.Lock()
	defer d.mu.Unlock()
	d.inquiries = slices.DeleteFunc(d.inquiries, func(other *inquiry) bool { return other == in })

	// A new member was not asked, and the sweep for its arrival may have overtaken this batch.
	if len(in.isAbsent) > 0 && in.memberChange != memberChange {
		d.needsSweep.Store(true)
	}
}

// noteArrivals tells the inquiries in progress about the arrivals among the changes. The caller
// must have the turn.
func (d *decider) noteArrivals(changes []change) {
	d.mu.Lock()
	defer d.mu.Unlock()
	for _, in := range d.inquiries {
		for _, c := range changes {
			if c.IsPresent {
				delete(in.isAbsent, string(c.Name))
			}
		}
	}
}

// hasLeft reports whether no node has the name of r, and no hold delays its departure. The caller
// must have the turn.
func (d *decider) hasLeft(in *inquiry, r record) bool {
	d.mu.Lock()
	defer d.mu.Unlock()
	isHeld := slices.ContainsFunc(in.holds, func(h hold) bool { return h.covers(r.time, in.asked) })
	return in.err == nil && in.isAbsent[r.name] && !isHeld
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
