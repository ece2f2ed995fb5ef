package postgres

import (
	"context"
	"fmt"

	"github.com/jackc/pgx/v5"

	"gopush/internal/message"
	"gopush/internal/store"
	"gopush/internal/store/pg"
)

// CurrentVersion implements store.Versions.
func (s *Store) CurrentVersion(ctx context.Context, key string, q store.VersionQuery) (*message.Message, error) {
	var found []message.Message
	err := s.db.Read(ctx, func(rows pgx.Rows) error {
		var row messageRow
		if err := rows.Scan(row.columns()...); err != nil {
			return err
		}
		return row.appendTo(&found, key)
	}, "SELECT * FROM gopush.current_version_v1($1, $2, $3, $4)", []byte(key), q.ID, []byte(q.Name), s.now())
	if err != nil {
		return nil, fmt.Errorf("read %q: %w", key, err)
	}
	if len(found) == 0 {
		return nil, nil
	}
	return &found[0], nil
}

// SkipReplaced implements store.Versions.
func (s *Store) SkipReplaced(ctx context.Context, key string, ids []int64) (skipped []int64, err error) {
	if err := s.db.Read(ctx, pg.Into(&skipped), "SELECT gopush.skip_replaced_v1($1, $2)", []byte(key), ids); err != nil {
		return nil, fmt.Errorf("read the replacements in %q: %w", key, err)
	}
	return skipped, nil
}

// DeleteVersions implements store.Versions.
func (s *Store) DeleteVersions(ctx context.Context, key string, ids []int64, byAnyID bool) (deleted []store.Version, err error) {
	var isStream bool
	var mids, firsts []int64
	const sql = "SELECT * FROM gopush.delete_versions_v1($1, $2, $3, $4)"
	if err := s.db.Write(ctx, pg.Into(&isStream, &mids, &firsts), sql, []byte(key), ids, byAnyID, s.now()); err != nil {
		return nil, fmt.Errorf("delete from %q: %w", key, err)
	}
	if isStream {
		return nil, message.ErrStream
	}
	for i, id := range mids {
		deleted = append(deleted, store.Version{ID: id, First: firsts[i]})
	}
	return deleted, nil
}
