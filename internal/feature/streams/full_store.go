package streams

// A full store may refuse the message with which the owner deletes a stream, and would then stay
// full for ever. So the stream is removed from the store directly. Such a store refuses new streams
// and forks too, so the key cannot be used again in the meantime. Live readers get no message.
//
// A stream with forks must keep its data. Instead of removing the data, the node stores a note that
// makes the stream count as expired. The leader then deletes the stream in the usual way when the
// store has room.

import (
	"context"
	"crypto/sha256"

	"gopush/internal/store"
)

// deletedSet holds a note for each stream with forks that was deleted in a full store. A note stays
// for as long as the data of its stream.
const deletedSet = "streams:deleted"

// deletionNote returns the note for a stream. The note's name is a hash, because the key may belong
// to a user who is being erased.
func deletionNote(key string, st *State) store.Item {
	hash := sha256.Sum256([]byte(renewalName(key, st)))
	return store.Item{Set: deletedSet, Name: string(hash[:16])}
}

// deleteByNote deletes a stream with forks from a full store.
func (s *Service) deleteByNote(ctx context.Context, key string) error {
	r, err := s.current(ctx, key)
	if err != nil {
		return err
	}
	if err := s.cfg.Store.PutItems(store.WithReserve(ctx), []store.Item{deletionNote(key, &r.State)}); err != nil {
		return err
	}
	// This request fails while the store is full, but makes the owner drop its cached state.
	_, _ = s.ask(ctx, key, &request{op: opCheck})
	return s.cfg.Schedule(store.WithReserve(ctx), key, s.cfg.Now())
}

// hasDeletionNote reports whether deleteByNote has deleted the stream r.
func (s *Service) hasDeletionNote(ctx context.Context, key string, r *record) (bool, error) {
	if !r.hasForks || r.IsDeleted {
		return false, nil
	}
	found, err := s.cfg.Store.GetItems(ctx, deletedSet, []string{deletionNote(key, &r.State).Name})
	return err == nil && found[0] != nil, err
}

// dropDeletionNote deletes the note of a stream that had forks, after the stream has been removed.
// It ignores errors, because a leftover note has no effect.
func (s *Service) dropDeletionNote(ctx context.Context, key string, st *State) {
	_ = s.cfg.Store.DeleteItems(ctx, []store.Item{deletionNote(key, st)})
}

// isStoreFull reports whether a request may have failed with err because the store is full.
func (s *Service) isStoreFull(err error) bool { return store.MayBeFull(s.cfg.Store, err) }

// removeIfGone removes a stream that has expired or was deleted, and reports whether it did.
func (s *Service) removeIfGone(ctx context.Context, key string) bool {
	if _, err := s.live(ctx, key); err != ErrNotFound && err != ErrDeleted {
		return false
	}
	removed, _ := s.removeDirectly(ctx, key) // The leader checks the stream again.
	return removed
}

// removeDirectly removes a stream without its owner, and reports whether it did. It keeps a stream
// while one of its forks exists.
func (s *Service) removeDirectly(ctx context.Context, key string) (removed bool, err error) {
	r, id, err := s.head(ctx, key)
	if err == nil {
		err = s.loadTables(ctx, key, &r, id)
	}
	if err != nil {
		return false, err
	}
	for _, f := range r.forks {
		if exists, err := s.forkExists(ctx, f); exists || err != nil {
			return false, err
		}
	}
	_, err = s.cfg.Store.Delete(ctx, key)
	if err == nil && r.Origin.Key != "" {
		s.removeIfGone(ctx, r.Origin.Key)
	}
	if err == nil && r.hasForks {
		s.dropDeletionNote(ctx, key, &r.State)
	}
	return err == nil, err
}
