package quota

import (
	"context"
	"encoding/binary"
	"encoding/json"
	"errors"
	"fmt"
	"maps"
	"slices"
	"sync"
	"time"

	"gopush/internal/base/parallel"
	"gopush/internal/message"
	"gopush/internal/store"
	"gopush/internal/store/itemlog"
)

// Store is the part of store.Backend that the package uses.
type Store interface {
	store.Items
	Info(ctx context.Context, key string) (store.Info, error)
	PendingRange(ctx context.Context, key, group string, f message.PendingFilter) ([]message.Pending, error)
	Consumers(ctx context.Context, key, group string) ([]message.Consumer, error)
}

// The ledger is stored in these sets:
//
//	set            name                                         value
//	quota:samples  time of the sample in Unix milliseconds, ID  the sample as JSON
//	quota:salt     none                                         ledger.salt
const (
	sampleSet = "quota:samples"
	saltSet   = "quota:salt"
)

const (
	// syncInterval is how often a node saves its new samples, and reads those of other nodes.
	syncInterval = time.Second
	// A node reads the samples of the last syncOverlap again, because they are saved with a delay.
	// Once in reloadInterval it reads all, and so finds those that were saved even later.
	syncOverlap, reloadInterval = 5 * time.Second, time.Minute

	// writeDelay is how long an object may take to appear in the store after it was charged.
	writeDelay = 30 * time.Second
	// A sample is examined again when its age has doubled, but at least once in maxPause. The
	// samples of an owner who is at the limit are examined once in urgentPause.
	maxPause, urgentPause = 10 * time.Minute, 3 * time.Second
	// maxExamined limits the samples that are examined in one syncInterval. The others wait.
	maxExamined = 64
	// maxListedGroups limits the groups whose consumers are listed in one syncInterval, because a
	// group may have thousands.
	maxListedGroups = 4

	pageSize      = 256 // items in one call of the store
	maxStoreCalls = 4   // concurrent calls
)

// keeper keeps a ledger in step with the store. It saves new samples, reads those of other nodes and
// of earlier runs, and removes those whose objects no longer exist. So no feature has to report that
// its data has expired or was trimmed, replaced or deleted. One goroutine uses it.
type keeper struct {
	ledger   *ledger
	store    Store
	timeout  time.Duration
	isShared func() bool      // reports whether other nodes may write samples
	isUrgent func(Owner) bool // reports whether an owner is at the limit

	follower *itemlog.Follower
	reloaded time.Time // when the last read of all samples began
}

func newKeeper(l *Limiter, isShared func() bool) *keeper {
	return &keeper{
		ledger: l.ledger, store: l.cfg.Store, timeout: l.cfg.StoreTimeout, isShared: isShared, isUrgent: l.isAtLimit,
		follower: itemlog.Follow(syncOverlap, time.Now),
	}
}

// sync does the work of one syncInterval.
func (k *keeper) sync(ctx context.Context) error {
	ctx, cancel := context.WithTimeout(ctx, k.timeout)
	defer cancel()
	defer k.ledger.update(func(map[sampleID]*sample) {})
	return errors.Join(k.load(ctx), k.save(ctx), k.examine(ctx))
}

func timePrefix(t time.Time) string {
	return string(binary.BigEndian.AppendUint64(nil, uint64(t.UnixMilli())))
}

// item returns the item of s without its value.
func (s *sample) item() store.Item {
	return store.Item{Set: sampleSet, Name: timePrefix(s.created) + string(s.id[:]), Expires: s.Place.Expires}
}

// decodeSample returns nil if the item is not a sample.
func decodeSample(it *store.Item) *sample {
	const timeBytes, maxWeight = 8, 1 << 48 // The limit keeps sums from overflowing.
	s := &sample{isSaved: true}
	if len(it.Name) != timeBytes+len(s.id) || json.Unmarshal(it.Value, s) != nil || s.Bytes <= 0 || s.Bytes > s.Weight || s.Weight > maxWeight {
		return nil
	}
	s.created = time.UnixMilli(int64(binary.BigEndian.Uint64([]byte(it.Name))))
	copy(s.id[:], it.Name[timeBytes:])
	return s
}

// save writes the new samples to the store. A sample of a consumer group's pending entries is written
// only after a check has found that they are still pending. Most entries are acknowledged at once,
// and writing their samples would be wasted work.
func (k *keeper) save(ctx context.Context) error {
	unsaved := slices.DeleteFunc(k.ledger.list(), func(s *sample) bool { return s.isSaved || s.Place.Form == formPending && !s.isSeen })
	for page := range slices.Chunk(unsaved, pageSize) {
		items := make([]store.Item, len(page))
		for i, s := range page {
			items[i] = s.item()
			items[i].Value, _ = json.Marshal(s) // A sample can always be encoded.
		}
		if err := k.store.PutItems(ctx, items); err != nil {
			return fmt.Errorf("save samples: %w", err)
		}
		for _, s := range page {
			s.isSaved = true
		}
	}
	return nil
}

// load reads the samples that this node does not have yet.
func (k *keeper) load(ctx context.Context) error {
	now := time.Now()
	isComplete := now.Sub(k.reloaded) >= reloadInterval
	if !isComplete && !k.isShared() {
		return nil
	}
	var stored, replaced []*sample
	err := k.follower.Sync(ctx, func(ctx context.Context, from, _ time.Time) (err error) {
		first := timePrefix(from)
		if isComplete {
			k.agreeOnSalt(ctx)
			first = ""
		}
		stored, err = readSamples(ctx, k.store, first)
		return err
	})
	if err != nil {
		return err
	}
	if isComplete {
		k.reloaded = now
	}
	k.ledger.update(func(samples map[sampleID]*sample) { replaced = merge(samples, stored, isComplete) })
	return deleteSamples(ctx, k.store, replaced)
}

// merge adds the stored samples to the map. If several nodes have sampled one object, it keeps the
// newest sample, and returns the others. If the stored samples are complete, it also removes the
// samples that were deleted from the store.
func merge(samples map[sampleID]*sample, stored []*sample, isComplete bool) (replaced []*sample) {
	isStored := make(map[sampleID]bool, len(stored))
	for _, s := range stored {
		isStored[s.id] = true
		switch old := samples[s.id]; {
		case old == nil:
			samples[s.id] = s
		case old.created.UnixMilli() < s.created.UnixMilli():
			samples[s.id], replaced = s, append(replaced, old)
		case old.created.UnixMilli() > s.created.UnixMilli():
			replaced = append(replaced, s)
		}
	}
	if isComplete {
		maps.DeleteFunc(samples, func(id sampleID, s *sample) bool { return s.isSaved && !isStored[id] })
	}
	return replaced
}

// agreeOnSalt uses the salt in the store, or stores this node's salt if there is none. After a
// failure the node keeps its salt until the next attempt, and may count some objects twice.
func (k *keeper) agreeOnSalt(ctx context.Context) {
	if it, _, err := k.store.CreateItem(ctx, store.Item{Set: saltSet, Value: []byte(*k.ledger.salt.Load())}); err == nil {
		k.ledger.salt.Store(new(string(it.Value)))
	}
}

// readSamples returns the stored samples whose names are not below from.
func readSamples(ctx context.Context, items store.Items, from string) (all []*sample, err error) {
	err = itemlog.Scan(ctx, items, sampleSet, from, pageSize, func(it *store.Item) error {
		if s := decodeSample(it); s != nil {
			all = append(all, s)
		}
		return nil
	})
	if err != nil {
		return nil, fmt.Errorf("read samples: %w", err)
	}
	return all, nil
}

// deleteSamples deletes samples from the store.
func deleteSamples(ctx context.Context, items store.Items, samples []*sample) error {
	var saved []store.Item
	for _, s := range samples {
		if s.isSaved {
			saved = append(saved, s.item())
		}
	}
	for page := range slices.Chunk(saved, pageSize) {
		if err := items.DeleteItems(ctx, page); err != nil {
			return fmt.Errorf("delete samples: %w", err)
		}
	}
	return nil
}

// examine removes the samples that have expired. If it is time to check a sample again, examine
// looks its object up in the store, and removes the sample if the object no longer exists.
func (k *keeper) examine(ctx context.Context) error {
	now := time.Now()
	gone, due := k.selectDue(now)
	due, lists := k.planRound(ctx, due)
	isGone := make([]bool, len(due))
	err := parallel.Each(len(due), maxStoreCalls, func(i int) error {
		s := due[i]
		s.examined = now // Even after an error, so that a damaged key does not block the others.
		exists, err := s.Place.exists(ctx, lists)
		if err == nil {
			isGone[i] = !exists && (s.isSeen || s.Place.Form == formPending || now.Sub(s.created) >= writeDelay)
			s.isSeen = s.isSeen || exists
		}
		return err
	})
	for i, s := range due {
		if isGone[i] {
			gone = append(gone, s)
		}
	}
	if err := deleteSamples(ctx, k.store, gone); err != nil {
		return err
	}
	k.ledger.update(func(samples map[sampleID]*sample) {
		for _, s := range gone {
			delete(samples, s.id)
		}
	})
	return err
}

// consumerLists is a Store that lists the consumers of each group at most once.
type consumerLists struct {
	Store
	byGroup map[[2]string]func() ([]message.Consumer, error)
}

func (c consumerLists) Consumers(_ context.Context, key, group string) ([]message.Consumer, error) {
	return c.byGroup[[2]string{key, group}]()
}

// planRound returns the first samples that fit into one round, and the store in which to
// look for their objects.
func (k *keeper) planRound(ctx context.Context, samples []*sample) ([]*sample, Store) {
	lists := consumerLists{k.store, map[[2]string]func() ([]message.Consumer, error){}}
	var kept []*sample
	for _, s := range samples {
		if group := s.Place.group(); s.Place.Form == formConsumer && lists.byGroup[group] == nil {
			if len(lists.byGroup) == maxListedGroups {
				continue
			}
			lists.byGroup[group] = sync.OnceValues(func() ([]message.Consumer, error) { return k.store.Consumers(ctx, group[0], group[1]) })
		}
		kept = append(kept, s)
		if len(kept) == maxExamined {
			break
		}
	}
	return kept, lists
}

// selectDue returns the samples that have expired, and those that are due to be examined. Those that
// have waited longest come first.
func (k *keeper) selectDue(now time.Time) (expired, due []*sample) {
	for _, s := range k.ledger.list() {
		switch {
		case !s.Place.Expires.IsZero() && !now.Before(s.Place.Expires):
			expired = append(expired, s)
		case s.Place.Form != formTimed && k.isDue(s, now):
			due = append(due, s)
		}
	}
	slices.SortFunc(due, func(a, b *sample) int { return a.examined.Compare(b.examined) })
	return expired, due
}

func (k *keeper) isDue(s *sample, now time.Time) bool {
	if s.examined.IsZero() {
		// Give a message the time to be stored; see place.exists.
		return s.Place.Form != formMessage || now.Sub(s.created).Abs() >= syncInterval
	}
	pause := now.Sub(s.examined)
	return pause >= min(s.examined.Sub(s.created), maxPause) || pause >= urgentPause && k.isUrgent(s.Owner)
}
