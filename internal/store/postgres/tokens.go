package postgres

import (
	"context"
	"fmt"
	"time"

	"github.com/jackc/pgx/v5"

	"gopush/internal/store"
	"gopush/internal/store/pg"
)

// expiredTokenRetention is how long an expired token can still be renewed.
const expiredTokenRetention = 30 * 24 * time.Hour

// PutToken implements store.Tokens.
func (s *Store) PutToken(ctx context.Context, key string, hash [32]byte, lifetime time.Duration, expires time.Time) error {
	const sql = `INSERT INTO gopush.tokens (key, hash, lifetime, expires) VALUES ($1, $2, $3, $4)
		ON CONFLICT (key, hash) DO UPDATE SET lifetime = excluded.lifetime, expires = excluded.expires`
	if err := s.db.Write(ctx, nil, sql, []byte(key), hash[:], int64(lifetime), expires.UnixMilli()); err != nil {
		return fmt.Errorf("put a token of %q: %w", key, err)
	}
	return nil
}

// RenewToken implements store.Tokens.
func (s *Store) RenewToken(ctx context.Context, key string, hash [32]byte, now time.Time) (found bool, err error) {
	err = s.db.Write(ctx, pg.Into(&found), `SELECT gopush.renew_token_v1($1, $2, $3)`, []byte(key), hash[:], now.UnixMilli())
	if err != nil {
		return false, fmt.Errorf("renew a token of %q: %w", key, err)
	}
	return found, nil
}

// Token implements store.Tokens.
func (s *Store) Token(ctx context.Context, key string, hash [32]byte) (lifetime time.Duration, expires time.Time, found bool, err error) {
	t, err := s.reads.tokens.Do(ctx, tokenQuery{key, hash})
	if err != nil {
		return 0, time.Time{}, false, fmt.Errorf("read a token of %q: %w", key, err)
	}
	return t.lifetime, t.expires, t.isFound, nil
}

type tokenQuery struct {
	key  string
	hash [32]byte
}

type storedToken struct {
	lifetime time.Duration
	expires  time.Time
	isFound  bool
}

// readTokens answers several calls of Token with one statement.
func (s *Store) readTokens(ctx context.Context, queries []tokenQuery) []store.Result[storedToken] {
	const sql = `SELECT q.n, t.* FROM unnest($1::bytea[], $2::bytea[]) WITH ORDINALITY q (key, hash, n),
		gopush.get_token_v1(q.key, q.hash) t`
	results := make([]store.Result[storedToken], len(queries))
	scan := func(row pgx.Rows) error {
		var number, nanos, millis int64
		if err := row.Scan(&number, &nanos, &millis); err != nil {
			return err
		}
		results[number-1].Value = storedToken{time.Duration(nanos), time.UnixMilli(millis), true}
		return nil
	}
	err := s.db.Read(ctx, scan, sql,
		column(queries, func(q tokenQuery) []byte { return []byte(q.key) }),
		column(queries, func(q tokenQuery) []byte { return q.hash[:] }))
	if err != nil {
		return failAll[storedToken](len(queries), err)
	}
	return results
}

// HasTokens implements store.Tokens.
func (s *Store) HasTokens(ctx context.Context, key string) (has bool, err error) {
	if has, err = s.reads.hasTokens.Do(ctx, key); err != nil {
		return false, fmt.Errorf("look for tokens of %q: %w", key, err)
	}
	return has, nil
}

// findTokens answers several calls of HasTokens with one statement.
func (s *Store) findTokens(ctx context.Context, keys []string) []store.Result[bool] {
	const sql = `SELECT n, gopush.has_tokens_v1(key) FROM unnest($1::bytea[]) WITH ORDINALITY k (key, n)`
	results := make([]store.Result[bool], len(keys))
	if err := s.db.Read(ctx, scanByOrdinal(results), sql, toBytes(keys)); err != nil {
		return failAll[bool](len(keys), err)
	}
	return results
}

// DeleteTokens implements store.Tokens.
func (s *Store) DeleteTokens(ctx context.Context, key string, hashes ...[32]byte) (removed int, err error) {
	if len(hashes) == 0 {
		removed, err = writeShared(ctx, &s.batched.tokenDeletions, key)
	} else {
		list := column(hashes, func(hash [32]byte) []byte { return hash[:] })
		err = s.db.Write(ctx, pg.Into(&removed), `SELECT gopush.delete_tokens_v1($1, $2)`, []byte(key), list)
	}
	if err != nil {
		return 0, fmt.Errorf("delete tokens of %q: %w", key, err)
	}
	return removed, nil
}

// deleteAllTokens deletes the tokens of several keys in one transaction. It takes the keys in byte
// order, so that concurrent calls cannot deadlock.
func (s *Store) deleteAllTokens(ctx context.Context, keys []string) []store.Result[int] {
	const sql = `SELECT k.n, removed FROM (
			SELECT * FROM unnest($1::bytea[]) WITH ORDINALITY k (key, n) ORDER BY key, n
		) k, LATERAL gopush.delete_tokens_v1(k.key, NULL) removed`
	results := make([]store.Result[int], len(keys))
	if err := s.db.Write(ctx, scanByOrdinal(results), sql, toBytes(keys)); err != nil {
		return failAll[int](len(keys), err)
	}
	return results
}

// scanByOrdinal returns a scan function for rows that have a position in results, counted from 1,
// and the value for that position.
func scanByOrdinal[T any](results []store.Result[T]) func(pgx.Rows) error {
	return func(row pgx.Rows) error {
		var n int
		var value T
		if err := row.Scan(&n, &value); err != nil {
			return err
		}
		results[n-1].Value = value
		return nil
	}
}

// sweepTokens removes the tokens that can no longer be renewed. It considers only those whose
// expiredTokenRetention ended between from and now, in Unix milliseconds.
func (s *Store) sweepTokens(ctx context.Context, from int64) error {
	kept := expiredTokenRetention.Milliseconds()
	_, err := s.sweepAll(ctx, `SELECT gopush.sweep_tokens_v1($1, $2, $3)`, from-kept, s.now()-kept, sweepNames)
	return err
}
