package postgres

import (
	"context"
	"fmt"

	"gopush/internal/message"
	"gopush/internal/store/pg"
)

// Delete implements store.Store.
func (s *Store) Delete(ctx context.Context, key string, ids ...int64) (removed int, err error) {
	if len(ids) == 0 {
		err = s.db.Write(ctx, pg.Into(&removed), "SELECT removed FROM gopush.delete_keys_v2($1, $2)", [][]byte{[]byte(key)}, s.now())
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
	if err := s.db.Write(ctx, pg.Into(&existed), "SELECT existed FROM gopush.delete_keys_v2($1, $2)", toBytes(keys), s.now()); err != nil {
		return 0, fmt.Errorf("delete %d keys: %w", len(keys), err)
	}
	return existed, nil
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
