package quota

import (
	"context"
	"encoding/binary"
	"encoding/json"
	"fmt"
	"maps"
	"slices"
	"time"

	"gopush/internal/store"
	"gopush/internal/store/itemlog"
)

// The ledger estimates each owner's bytes from a random sample of the stored objects (ledger.go).
// The nodes share it through these sets of items:
//
//	set            name                                         value
//	quota:samples  time of the sample in Unix milliseconds, ID  the sample as JSON
//	quota:salt     none                                         ledger.salt
//
// Names begin with the time, so that a node can read only the recent samples. The salt makes all
// nodes sample the same objects.
const (
	sampleSet = "quota:samples"
	saltSet   = "quota:salt"
)

const pageSize = 256 // items in one call of the store

// timePrefix returns how the names of the samples that were taken at t begin.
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
	if len(it.Name) != timeBytes+len(s.id) || json.Unmarshal(it.Value, s) != nil {
		return nil
	}
	// A sample stands for Weight bytes, which include the Bytes of its own object.
	hasValidSizes := 0 < s.Bytes && s.Bytes <= s.Weight && s.Weight <= maxWeight
	if !hasValidSizes {
		return nil
	}

	s.created = time.UnixMilli(int64(binary.BigEndian.Uint64([]byte(it.Name))))
	copy(s.id[:], it.Name[timeBytes:])
	return s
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

// ForgetUser removes the samples that name a user from the store, for erasing the user. Other nodes
// forget them within a minute.
func (l *Limiter) ForgetUser(ctx context.Context, user string) error {
	if l == nil || user == "" {
		return nil
	}

	l.ledger.update(func(samples map[sampleID]*sample) {
		maps.DeleteFunc(samples, func(_ sampleID, s *sample) bool { return s.Owner.User == user })
	})

	// RemoveDurably may call the function twice, so that a failover cannot bring the samples back.
	_, err := store.RemoveDurably(ctx, l.cfg.Store, sampleSet, func() (int, error) {
		stored, err := readSamples(ctx, l.cfg.Store, "")
		if err != nil {
			return 0, err
		}
		ofUser := slices.DeleteFunc(stored, func(s *sample) bool { return s.Owner.User != user })
		return len(ofUser), deleteSamples(ctx, l.cfg.Store, ofUser)
	})
	return err
}
