//go:build unix

package main

import (
	"context"
	"fmt"
	"io"
	"slices"
	"sync"

	"gopush/internal/base/parallel"
)

// A draw finds out which of some conditions the tests notice. It is safe for concurrent use.
type draw struct {
	conditions []condition
	run        func(ctx context.Context, t test, removed []condition) (outcome, error)
	jobs       int // the number of conditions that are tried at once after a failure

	mu        sync.Mutex
	out       io.Writer
	foundBy   map[condition]test
	isReached map[condition]bool
}

// survivors returns the drawn conditions among the given ones that no test has found so far.
func (d *draw) survivors(among []condition) []condition {
	d.mu.Lock()
	defer d.mu.Unlock()
	return slices.DeleteFunc(slices.Clone(among), func(c condition) bool {
		_, isFound := d.foundBy[c]
		return isFound || !slices.Contains(d.conditions, c)
	})
}

// try records the survivors that t finds.
//
// Most tests find none, so t first runs without all survivors together. That costs no more than
// measuring its coverage would. Only if it fails are the conditions that it reaches removed one at a
// time. Two removals may hide each other, so the result can be too low, but not too high.
func (d *draw) try(ctx context.Context, t test) error {
	for removed := d.survivors(d.conditions); len(removed) > 0; removed = d.survivors(removed) {
		together, err := d.run(ctx, t, removed)
		d.noteReached(together.reached)
		if err != nil || together.failed == nil {
			return err
		}

		// A subtest is cheaper, but it may have failed only because another one has crashed its node.
		for part := *together.failed; len(d.survivors(removed)) == len(removed); part = part.parent() {
			if err := d.tryEach(ctx, part); err != nil || part == t {
				return err
			}
		}
	}
	return nil
}

// tryEach runs t once for each survivor that it reaches, without only that condition.
func (d *draw) tryEach(ctx context.Context, t test) error {
	control, err := d.run(ctx, t, nil)
	d.noteReached(control.reached)
	if err != nil {
		return err
	}
	if control.failed != nil {
		d.printf("%v is ignored, because it FAILS ON THE UNCHANGED CODE.\n", t)
		return nil
	}

	suspects := d.survivors(control.reached)
	return parallel.Each(len(suspects), d.jobs, func(i int) error { return d.tryAlone(ctx, t, suspects[i]) })
}

// tryAlone records that t finds c if t fails twice without c, and then passes with it. One failure
// could be chance, and two could come from the load of the runs beside them.
func (d *draw) tryAlone(ctx context.Context, t test, c condition) error {
	for range 2 {
		removed := d.survivors([]condition{c})
		if len(removed) == 0 {
			return nil // Another test has found c meanwhile.
		}
		o, err := d.run(ctx, t, removed)
		if err != nil || o.failed == nil {
			return err
		}
	}
	control, err := d.run(ctx, t, nil)
	if err != nil {
		return err
	}
	if control.failed != nil {
		d.printf("%v does not count for %v, because it then FAILS ON THE UNCHANGED CODE too.\n", t, c)
		return nil
	}

	d.mu.Lock()
	defer d.mu.Unlock()
	d.foundBy[c] = t
	return nil
}

func (d *draw) noteReached(conditions []condition) {
	d.mu.Lock()
	defer d.mu.Unlock()
	for _, c := range conditions {
		d.isReached[c] = true
	}
}

func (d *draw) printf(format string, args ...any) {
	d.mu.Lock()
	defer d.mu.Unlock()
	fmt.Fprintf(d.out, format, args...)
}

// report prints the result for each condition, in the order of the draw. No test may be running.
func (d *draw) report() {
	for i, c := range d.conditions {
		switch t, isFound := d.foundBy[c]; {
		case isFound:
			d.printf("%3d found     %v (%v)\n", i+1, c, t)
		case d.isReached[c]:
			d.printf("%3d SURVIVED  %v\n", i+1, c)
		default:
			d.printf("%3d UNREACHED %v\n", i+1, c)
		}
	}
	d.printf("The tests have found %d of %d missing conditions.\n", len(d.foundBy), len(d.conditions))
	if len(d.foundBy) < len(d.conditions) {
		d.printf("For each of the others, add the missing kind of test, or delete the condition if you can say why nothing needs it.\n")
	}
}
