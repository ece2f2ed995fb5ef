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
			info, err := h.keyInfo(ctx, batch[i], r.Value, r.Err)
			if err != nil {
				return nil, err
			}
			infos = append(infos, info)
		}
	}
	return infos, nil
}

// infoBatch reads the store.Info of many keys. A shared store needs only one call for that.
func (r *reader) infoBatch(ctx context.Context, keys []string) []store.Result[store.Info] {
	if r.shared != nil {
		return r.shared.InfoBatch(ctx, keys)
	}
	results := make([]store.Result[store.Info], len(keys))
	for i, key := range keys {
		results[i].Value, results[i].Err = r.localInfo(ctx, key)
	}
	return results
}

// Info returns what the store knows about key, and the key's number of subscribers.
func (h *Hub) Info(ctx context.Context, key string) (message.KeyInfo, error) {
	info, err := h.reader.info(ctx, key)
	return h.keyInfo(ctx, key, info, err)
}

// CountStored returns the number of unexpired messages of key; see store.Store.UnexpiredInfo.
func (h *Hub) CountStored(ctx context.Context, key string) (int, error) {
	record, err := h.cfg.Store.UnexpiredInfo(ctx, key)
	info, err := h.keyInfo(ctx, key, record, err)
	return info.Stored, err
}

// keyInfo combines the store's record of key with the key's number of subscribers. A stream that is
// deleted or has expired has no messages and does not exist, but IsStream stays set while the store
// keeps its data. The arguments "info" and "err" are the results of the read, and that error is
// passed on.
func (h *Hub) keyInfo(ctx context.Context, key string, info store.Info, err error) (message.KeyInfo, error) {
	if err == nil && info.IsStream && h.features.Streams != nil {
		info.First, err = h.features.Streams.FirstID(ctx, key)
		if info.First == 0 {
			info.Length, info.Exists = 0, false
		}
	}
	return message.KeyInfo{
		Subscribers: h.Subscribers(key), Last: info.Last, Stored: info.Length,
		First: info.First, Added: info.Added, Since: info.Since, Exists: info.Exists, IsStream: info.IsStream,
	}, err
}

// Delete removes the stored messages of key that have the given IDs, as Store.Delete does. If no
// IDs are given, it deletes the whole key.
func (h *Hub) Delete(ctx context.Context, key string, ids ...int64) (int, error) {
	defer h.NoteRemoved(key, ids...)
	return h.cfg.Store.Delete(ctx, key, ids...)
}

// Trim removes stored messages of key, as Store.Trim does.
func (h *Hub) Trim(ctx context.Context, key string, keep int, minID int64) (int, error) {
	defer h.NoteRemoved(key) // The store does not say which IDs it has removed.
	return h.cfg.Store.Trim(ctx, key, keep, minID)
}

// DeleteKeys deletes the given keys with all their messages, as Store.DeleteKeys does.
func (h *Hub) DeleteKeys(ctx context.Context, keys []string) (existed int, err error) {
	existed, err = h.cfg.Store.DeleteKeys(ctx, keys)
	for _, key := range keys {
		h.NoteRemoved(key)
	}
	return existed, err
}

// NoteRemoved tells Features.OnRemove that the messages with the given IDs may have been deleted.
// No IDs mean that the key was trimmed or deleted. Call it for messages that were deleted without
// the hub.
func (h *Hub) NoteRemoved(key string, ids ...int64) {
	if h.features.OnRemove != nil {
		h.features.OnRemove(key, ids...)
	}
}

// Keys lists keys that exist, as Store.Keys does.
func (h *Hub) Keys(ctx context.Context, prefix, cursor string, limit int) (keys []string, next string, err error) {
	return h.cfg.Store.Keys(ctx, prefix, cursor, limit)
}

// CountKeys returns how many keys exist, as Store.CountKeys does.
func (h *Hub) CountKeys(ctx context.Context) (int, error) { return h.cfg.Store.CountKeys(ctx) }
