package postgres

import (
	"context"
	"fmt"
	"strings"

	"github.com/jackc/pgx/v5"

	"gopush/internal/store"
	"gopush/internal/store/pg"
)

// maxKeyBytes is the length of the longest key.
const maxKeyBytes = 255

// scanInfo scans a row that ends with the columns of info_v2. The arguments in before are the
// destinations for any columns that precede them.
func scanInfo(rows pgx.Rows, before ...any) (info store.Info, err error) {
	err = rows.Scan(append(before, &info.First, &info.Last, &info.Length, &info.Added, &info.Since, &info.Exists, &info.IsStream)...)
	return info, err
}

// Info implements store.Store.
func (s *Store) Info(ctx context.Context, key string) (store.Info, error) {
	return s.reads.infos.Do(ctx, key)
}

// InfoBatch implements store.Shared.
func (s *Store) InfoBatch(ctx context.Context, keys []string) []store.Result[store.Info] {
	if len(keys) == 1 {
		info, err := s.Info(ctx, keys[0]) // Info shares its statement with concurrent calls.
		return []store.Result[store.Info]{{Value: info, Err: err}}
	}
	return s.readInfos(ctx, keys)
}

// readInfos reads the records of keys with one statement.
func (s *Store) readInfos(ctx context.Context, keys []string) []store.Result[store.Info] {
	results := make([]store.Result[store.Info], 0, len(keys))
	scan := func(rows pgx.Rows) error {
		info, err := scanInfo(rows)
		results = append(results, store.Result[store.Info]{Value: info})
		return err
	}
	err := s.db.Read(ctx, scan, "SELECT * FROM gopush.info_v2($2, $3) i (a, b, c, d, e, f, g)"+withTermCheck, toBytes(keys), s.now())
	if err == nil && len(results) != len(keys) {
		err = errNoMeta
	}
	if err != nil {
		return failAll[store.Info](len(keys), fmt.Errorf("read the records of keys: %w", err))
	}
	return results
}

// errNoMeta means that someone has emptied the table meta, or that a restore is still filling it.
var errNoMeta = fmt.Errorf("%w: PostgreSQL: the table meta is empty", store.ErrUnavailable)

// Keys implements store.Store. It lists the keys in byte order, and a cursor is the last key that
// the previous call has looked at.
func (s *Store) Keys(ctx context.Context, prefix, cursor string, limit int) (keys []string, next string, err error) {
	from, to := prefix, prefix+strings.Repeat("\xff", maxKeyBytes+1)
	if cursor != "" {
		from = max(from, cursor+"\x00")
	}
	limit = max(limit, 1)
	seen := 0
	scan := func(rows pgx.Rows) error {
		var key []byte
		var exists bool
		err := rows.Scan(&key, &exists)
		if exists {
			keys = append(keys, string(key))
		}
		seen++
		if seen == limit {
			next = string(key)
		}
		return err
	}
	if err := s.db.Read(ctx, scan, "SELECT * FROM gopush.list_keys_v1($1, $2, $3)", []byte(from), []byte(to), limit); err != nil {
		return nil, "", fmt.Errorf("list keys: %w", err)
	}
	return keys, next, nil
}

// CountKeys implements store.Store. It reads the rows of all keys.
func (s *Store) CountKeys(ctx context.Context) (n int, err error) {
	if err := s.db.Read(ctx, pg.Into(&n), "SELECT gopush.count_keys_v1()"); err != nil {
		return 0, fmt.Errorf("count keys: %w", err)
	}
	return n, nil
}
