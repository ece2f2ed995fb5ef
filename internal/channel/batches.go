package channel

import (
	"context"
	"slices"

	"gopush/internal/message"
	"gopush/internal/store"
)

// infoBatchKeys is the most keys that Infos passes to the store in one call.
const infoBatchKeys = 1024

// Infos returns what Info returns for each key, in order.
func (h *Hub) Infos(ctx context.Context, keys []string) ([]message.KeyInfo, error) {
	infos := make([]message.KeyInfo, 0, len(keys))
	for batch := range slices.Chunk(keys, infoBatchKeys) {
		for i, r := range h.reader.infoBatch(ctx, batch) {
			if r.Err != nil {
				return nil, r.Err
			}
			infos = append(infos, h.keyInfo(batch[i], r.Value))
		}
	}
	return infos, nil
}

// infoBatch reads the records of many keys. It uses one batch call if the store implements RecordBatcher,
// and otherwise one call per key.
func (r *reader) infoBatch(ctx context.Context, keys []string) []store.Result[store.Info] {
	if b, ok := r.store.(store.RecordBatcher); ok {
		return b.InfoBatch(ctx, keys)
	}
	results := make([]store.Result[store.Info], len(keys))
	for i, key := range keys {
		results[i].Value, results[i].Err = r.store.Info(ctx, key)
	}
	return results
}
