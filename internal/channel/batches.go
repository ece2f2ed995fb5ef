package channel

import (
	"context"
	"slices"

	"gopush/internal/message"
)

// BatchReader is a shared store that reads the messages of many keys in one round trip. The byte
// limits are strict, so a caller can divide one memory budget among the keys and read them all at
// once. It then reads what did not fit with the methods for one key. The keys of a batch are not
// read at one instant. The caller bounds the size of a batch.
type BatchReader interface {
	// RangeBatch returns an excerpt for each query, in order. The caller owns the messages.
	RangeBatch(ctx context.Context, queries []message.RangeQuery) ([]message.Excerpt, error)

	// ReadGroupBatch does what Groups.ReadGroup does for each read, and returns the results in
	// order. The reads name different keys. Each delivery is all or nothing: if the messages that a
	// read asks for exceed its MaxBytes, including message.BatchOverhead, none of them is
	// delivered.
	ReadGroupBatch(ctx context.Context, reads []message.GroupRead) []message.GroupResult
}

// infoBatchKeys is the most keys that Infos passes to the store in one call.
const infoBatchKeys = 1024

// Infos returns what Info returns for each key, in order.
func (h *Hub) Infos(ctx context.Context, keys []string) ([]message.KeyInfo, error) {
	infos := make([]message.KeyInfo, 0, len(keys))
	for batch := range slices.Chunk(keys, infoBatchKeys) {
		for i, r := range h.infoBatch(ctx, batch) {
			if r.Err != nil {
				return nil, r.Err
			}
			info := r.Value
			infos = append(infos, message.KeyInfo{
				Subscribers: h.Subscribers(batch[i]), Last: info.Last, Stored: info.Length,
				First: info.First, Added: info.Added, Exists: info.Exists,
			})
		}
	}
	return infos, nil
}

// infoBatch reads the records of many keys. It uses one batch call if the store implements Batches,
// and otherwise one call per key.
func (h *Hub) infoBatch(ctx context.Context, keys []string) []Result[Info] {
	if b, ok := h.cfg.Store.(Batches); ok {
		return b.InfoBatch(ctx, keys)
	}
	results := make([]Result[Info], len(keys))
	for i, key := range keys {
		results[i].Value, results[i].Err = h.cfg.Store.Info(ctx, key)
	}
	return results
}
