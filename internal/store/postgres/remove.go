package postgres

import (
	"context"
	"fmt"

	"github.com/jackc/pgx/v5"

	"gopush/internal/message"
	"gopush/internal/store"
	"gopush/internal/store/pg"
)

// Delete implements store.Store.
func (s *Store) Delete(ctx context.Context, key string, ids ...int64) (removed int, err error) {
	if len(ids) == 0 {
		var deleted deletedKey
		deleted, err = s.deleteKey(ctx, key)
		removed = deleted.removed
	} else {
		err = s.removeUnlessStream(ctx, &removed, "gopush.delete_messages_v1($1, $3, $2)", key, ids)
	}
	if err != nil {
		return 0, fmt.Errorf("delete from %q: %w", key, err)
	}
	return removed, nil
}

// DeleteKeys implements store.Store. It deletes all keys in one commit.
func (s *Store) DeleteKeys(ctx context.Context, keys []string) (existed int, err error) {
	var deleted deletedKey
	if len(keys) == 1 {
		deleted, err = s.deleteKey(ctx, keys[0])
	} else {
		deleted, err = s.deleteAlone(ctx, keys...)
	}
	if err != nil {
		return 0, fmt.Errorf("delete %d keys: %w", len(keys), err)
	}
	return deleted.existed, nil
}

// maxSharedLength is the highest number of messages with which the deletion of a key shares a
// transaction. A longer deletion would delay the others, and the pushes to their keys.
const maxSharedLength = 1000

// A deletedKey is the result of deleting keys as a whole.
type deletedKey struct {
	existed int  // number of keys that existed
	removed int  // number of their unexpired messages
	isLong  bool // the key was not deleted, because it exceeds maxSharedLength
}

// deleteKey deletes a key as a whole, in a transaction that it may share with concurrent calls.
func (s *Store) deleteKey(ctx context.Context, key string) (deletedKey, error) {
	deleted, err := writeShared(ctx, &s.batched.keyDeletions, key)
	if err == nil && deleted.isLong {
		return s.deleteAlone(ctx, key)
	}
	return deleted, err
}

func (s *Store) deleteAlone(ctx context.Context, keys ...string) (d deletedKey, err error) {
	const sql = "SELECT existed, removed FROM gopush.delete_keys_v2($1, $2)"
	err = s.db.Write(ctx, pg.Into(&d.existed, &d.removed), sql, toBytes(keys), s.now())
	return d, err
}

// deleteShared performs several calls of deleteKey in one transaction. If calls have the same key,
// the first of them has deleted it.
func (s *Store) deleteShared(ctx context.Context, keys []string) []store.Result[deletedKey] {
	byKey := map[string]deletedKey{}
	scan := func(row pgx.Rows) error {
		var key []byte
		var d deletedKey
		err := row.Scan(&key, &d.isLong, &d.existed, &d.removed)
		byKey[string(key)] = d
		return err
	}
	const sql = "SELECT name, is_long, existed::integer, removed FROM gopush.delete_short_keys_v1($1, $2, $3)"
	if err := s.db.Write(ctx, scan, sql, toBytes(keys), maxSharedLength, s.now()); err != nil {
		return failAll[deletedKey](len(keys), err)
	}

	results := make([]store.Result[deletedKey], len(keys))
	for i, key := range keys {
		results[i].Value = byKey[key]
		byKey[key] = deletedKey{isLong: byKey[key].isLong}
	}
	return results
}

// Trim implements store.Store.
func (s *Store) Trim(ctx context.Context, key string, keep int, minID int64) (removed int, err error) {
	limit := int64(keep)
	if keep < 0 {
		limit = noLimit
	}
	if err := s.removeUnlessStream(ctx, &removed, "gopush.trim_v1($1, $3, $4, $2)", key, limit, minID); err != nil {
		return 0, fmt.Errorf("trim %q: %w", key, err)
	}
	return removed, nil
}

// removeUnlessStream stores the result of an SQL call in removed, or returns message.ErrStream if
// key is a stream. The parameters of the call are the key, the time, and then args.
func (s *Store) removeUnlessStream(ctx context.Context, removed *int, call, key string, args ...any) error {
	sql := "SELECT CASE WHEN gopush.lock_stream_v1($1, $2) THEN -1 ELSE " + call + " END"
	err := s.db.Write(ctx, pg.Into(removed), sql, append([]any{[]byte(key), s.now()}, args...)...)
	if err == nil && *removed < 0 {
		return message.ErrStream
	}
	return err
}
