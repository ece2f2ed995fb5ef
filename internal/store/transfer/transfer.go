// Package transfer copies all data of one store into another, for gopush copy-store. It knows only
// [store.Source] and [store.Target].
//
//	check both stores ─> mark the target ─> clear it ─> export, import ─> set the bounds of IDs
//	                 ─> export the target, and compare ─> check both stores again ─> remove the mark
//
// Nodes refuse a store with the mark. A run that finds the mark begins anew, because a node may
// have changed the source since the interrupted run.
//
// If a connection to the target breaks, the current batch or the comparison is repeated. An export
// has no order and cannot be continued, so the copy begins anew if the export of the source breaks.
//
// A copy bypasses Append, which would apply limits, and which cannot restore the record of a key
// without messages, Since, pending entries or hashed idempotency keys. Opening a source neither
// migrates nor sweeps it.
package transfer

import (
	"context"
	"errors"
	"fmt"
	"strings"
	"time"

	"gopush/internal/store"
)

// Errors for stores that must not be used.
var (
	ErrInUse      = errors.New("is in use")
	ErrNotEmpty   = errors.New("the target has other data")
	ErrUnfinished = errors.New("it holds an unfinished copy: run gopush copy-store again, until it succeeds")
	ErrDiffers    = errors.New("the copy differs from the source")
)

// Phase is a step of a copy that takes long.
type Phase int

// The phases, in their order.
const (
	Clearing Phase = iota
	Copying
	Comparing
)

// Config configures a copy. Its zero value works.
type Config struct {
	// Progress is called when a phase begins and after each batch, with the objects that the phase
	// has handled. The calls do not overlap.
	Progress func(Phase, Counts)
	// Limit returns how many messages of key the target's nodes will keep, or 0 for no limit.
	Limit func(key string) int
	Now   func() time.Time // default: time.Now
}

// Result describes a complete copy.
type Result struct {
	Counts
	// WasComplete means that the target already had the copy, so that nothing was written.
	WasComplete bool
	// OverLimit is the number of keys with more messages than Config.Limit allows. All their
	// messages were copied.
	OverLimit int
}

// CheckFinished returns ErrUnfinished if s holds an unfinished copy. A node calls it when it
// starts.
func CheckFinished(ctx context.Context, s store.Items) error {
	found, err := s.GetItems(ctx, store.CopyMarkSet, []string{""})
	if err == nil && found[0] != nil {
		return ErrUnfinished
	}
	return err
}

// CheckSource returns an error if the source cannot be copied now. Copy makes the same check.
func CheckSource(ctx context.Context, from store.Source) error {
	_, err := sourceStatus(ctx, from)
	return err
}

// maxCopyTime is the deadline of a copy. Without a deadline, the stores would give each call the
// few seconds that suit a node, and one slow answer would discard hours of work.
const maxCopyTime = 7 * 24 * time.Hour

// Copy copies all data, and verifies the copy. After an error, the target is either unchanged or
// marked as unfinished.
func Copy(ctx context.Context, from store.Source, to store.Target, cfg Config) (Result, error) {
	if cfg.Now == nil {
		cfg.Now = time.Now
	}
	if cfg.Progress == nil {
		cfg.Progress = func(Phase, Counts) {}
	}
	ctx, cancel := context.WithTimeout(ctx, maxCopyTime)
	defer cancel()
	c := &copier{Config: cfg, from: from, to: to}
	var err error
	if c.source, err = sourceStatus(ctx, from); err != nil {
		return Result{}, err
	}
	if c.target, err = idleStatus(ctx, "the target", to); err != nil {
		return Result{}, err
	}
	if c.source.Identity == c.target.Identity {
		return Result{}, errors.New("the source and the target are the same store")
	}
	isFree, err := c.isTargetFree(ctx)
	switch {
	case err != nil:
		return Result{}, err
	case isFree:
		return c.copy(ctx)
	}
	return c.confirmEarlierCopy(ctx)
}

// copier holds the state of one call of Copy.
type copier struct {
	Config
	from           store.Source
	to             store.Target
	source, target store.Status // as they were at the start
}

func sourceStatus(ctx context.Context, from store.Source) (store.Status, error) {
	status, err := idleStatus(ctx, "the source", from)
	if err == nil && status.Mark != nil {
		err = fmt.Errorf("the source cannot be copied, because %w", ErrUnfinished)
	}
	return status, err
}

// idleStatus returns the status of a store, or an error if nodes use it.
func idleStatus(ctx context.Context, name string, s store.Source) (store.Status, error) {
	var status store.Status
	err := repeatIfBroken(ctx, s, func() (err error) {
		status, err = s.Status(ctx)
		return err
	})
	if err != nil {
		return status, fmt.Errorf("read %s: %w", name, err)
	}
	if len(status.Nodes) > 0 {
		return status, fmt.Errorf("%s %w by %s: stop all nodes first; a node that has crashed counts for 10 more seconds",
			name, ErrInUse, strings.Join(status.Nodes, ", "))
	}
	return status, nil
}

// isTargetFree reports whether the target is empty, or has only the data of an interrupted copy.
func (c *copier) isTargetFree(ctx context.Context) (bool, error) {
	if c.target.Mark != nil {
		return true, nil
	}
	switch err := c.export(ctx, c.to, func(*store.Batch) error { return ErrNotEmpty }); {
	case errors.Is(err, ErrNotEmpty):
		return false, nil
	case err != nil:
		return false, fmt.Errorf("read the target: %w", err)
	}
	return true, nil
}

func (c *copier) copy(ctx context.Context) (Result, error) {
	bounds := store.Bounds{Since: c.source.Since, IDLimit: max(c.source.IDLimit, c.target.IDLimit)}
	// The version tells this run from another one that starts meanwhile.
	mark := store.Item{Set: store.CopyMarkSet}
	if c.target.Mark != nil {
		mark.Version = c.target.Mark.Version + 1
		c.Progress(Clearing, Counts{})
	}
	// This step is not repeated: after an outage, the target may no longer be free.
	if err := c.to.PutMark(ctx, mark); err != nil {
		return Result{}, fmt.Errorf("write to the target: %w", err)
	}
	var result Result
	err := repeatIfBroken(ctx, c.from, func() (err error) {
		// During an outage, another run may have completed a copy, which must not be cleared.
		if _, err := c.markedStatus(ctx, mark); err != nil {
			return err
		}
		result, err = c.copyMarked(ctx, bounds)
		return err
	})
	if err == nil {
		err = c.removeMark(ctx, mark, bounds)
	}
	if err != nil {
		return Result{}, fmt.Errorf("%w; the copy is unfinished, and you can run the command again", err)
	}
	return result, nil
}

func (c *copier) copyMarked(ctx context.Context, bounds store.Bounds) (Result, error) {
	if err := c.to.Clear(ctx); err != nil {
		return Result{}, fmt.Errorf("clear the target: %w", err)
	}
	copied := newChecksum(c.Now())
	lengths := lengthCounter{limit: c.Limit}
	c.Progress(Copying, Counts{})
	err := c.exportAhead(ctx, func(b *store.Batch) error {
		if err := c.importBatch(ctx, b); err != nil {
			return fmt.Errorf("write to the target: %w", err)
		}
		copied.add(b)
		lengths.add(b)
		c.Progress(Copying, copied.counts)
		return nil
	})
	if err != nil {
		return Result{}, err
	}
	if err := repeatIfBroken(ctx, c.to, func() error { return c.to.SetBounds(ctx, bounds) }); err != nil {
		return Result{}, fmt.Errorf("write to the target: %w", err)
	}
	return Result{Counts: copied.counts, OverLimit: lengths.overLimit}, c.compare(ctx, copied)
}

// markedStatus returns the status of the target, or an error unless it is idle and has this mark.
func (c *copier) markedStatus(ctx context.Context, mark store.Item) (store.Status, error) {
	target, err := idleStatus(ctx, "the target", c.to)
	if err == nil && (target.Mark == nil || target.Mark.Version != mark.Version) {
		err = errors.New("the target has lost data, or another gopush copy-store has written to it meanwhile")
	}
	return target, err
}

// removeMark declares the copy complete, unless a node or another copy has interfered.
func (c *copier) removeMark(ctx context.Context, mark store.Item, bounds store.Bounds) error {
	source, err := sourceStatus(ctx, c.from)
	if err != nil {
		return err
	}
	if source.Bounds != c.source.Bounds {
		return errors.New("the source has changed meanwhile: a node has used it, or it has lost data")
	}
	target, err := c.markedStatus(ctx, mark)
	if err != nil {
		return err
	}
	if target.Bounds != bounds {
		return errors.New("the target has changed meanwhile: a node has used it, or it has lost data")
	}
	// This step is not repeated: during an outage, the target may have lost the data.
	if err := c.to.DeleteMark(ctx, mark); err != nil {
		return fmt.Errorf("write to the target: %w", err)
	}
	return nil
}

// confirmEarlierCopy succeeds if the target has a complete copy of the source that no node has
// used.
func (c *copier) confirmEarlierCopy(ctx context.Context) (Result, error) {
	if c.target.Since != c.source.Since || c.target.IDLimit < c.source.IDLimit {
		return Result{}, ErrNotEmpty
	}
	original := newChecksum(c.Now())
	if err := c.sum(ctx, c.from, original); err != nil {
		return Result{}, fmt.Errorf("read the source: %w", err)
	}
	err := c.compare(ctx, original)
	if errors.Is(err, ErrDiffers) {
		err = ErrNotEmpty
	}
	return Result{Counts: original.counts, WasComplete: true}, err
}

// compare reads the whole target, and checks that it has the given checksum.
func (c *copier) compare(ctx context.Context, want *checksum) error {
	var got *checksum
	err := repeatIfBroken(ctx, c.to, func() error {
		got = want.emptyCopy()
		return c.sum(ctx, c.to, got)
	})
	if err != nil {
		return fmt.Errorf("read the target: %w", err)
	}
	return got.compare(want, c.Now())
}

func (c *copier) sum(ctx context.Context, s store.Source, sum *checksum) error {
	c.Progress(Comparing, Counts{})
	return c.export(ctx, s, func(b *store.Batch) error {
		sum.add(b)
		c.Progress(Comparing, sum.counts)
		return nil
	})
}

// export passes all data of s to emit.
func (c *copier) export(ctx context.Context, s store.Source, emit func(*store.Batch) error) error {
	batcher := store.NewBatcher(c.Now(), func(b *store.Batch) error {
		if ctx.Err() != nil {
			return context.Cause(ctx)
		}
		return emit(b)
	})
	if err := s.Export(ctx, batcher); err != nil {
		return err
	}
	return batcher.Flush()
}

// exportAhead passes all data of the source to handle, and reads the next batch meanwhile.
func (c *copier) exportAhead(ctx context.Context, handle func(*store.Batch) error) (err error) {
	ctx, cancel := context.WithCancel(ctx)
	defer cancel()
	batches := make(chan *store.Batch, 1)
	var readErr error
	go func() {
		defer close(batches)
		readErr = c.export(ctx, c.from, func(b *store.Batch) error {
			batches <- b
			return nil
		})
	}()
	for b := range batches { // After an error, the loop only waits for the goroutine.
		if err == nil {
			if err = handle(b); err != nil {
				cancel()
			}
		}
	}
	if err == nil && readErr != nil {
		return fmt.Errorf("read the source: %w", readErr)
	}
	return err
}

// lengthCounter counts the keys that have more messages than their limit.
type lengthCounter struct {
	limit     func(key string) int
	length    int // of the current key so far
	overLimit int
}

func (l *lengthCounter) add(b *store.Batch) {
	for i := range b.Keys {
		part := &b.Keys[i]
		if l.limit == nil || part.Info.IsStream {
			continue
		}
		if !part.IsContinued {
			l.length = 0
		}
		before := l.length
		l.length += len(part.Messages)
		if limit := l.limit(part.Key); limit > 0 && before <= limit && l.length > limit {
			l.overLimit++
		}
	}
}
