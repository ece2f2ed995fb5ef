package postgres

import (
	"context"
	"fmt"
	"maps"
	"slices"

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

// maxSharedDeletedIDs is the highest number of IDs with which DeleteVersions shares a transaction.
const maxSharedDeletedIDs = 64

// DeleteVersions implements store.Versions.
func (s *Store) DeleteVersions(ctx context.Context, key string, ids []int64, byAnyID bool) ([]store.Version, error) {
	var deleted deletedVersions
	var err error
	// With byAnyID, the result does not show which ID has selected a message, so it could not be
	// divided among several calls.
	if byAnyID || len(ids) > maxSharedDeletedIDs {
		err = s.db.Run(ctx, pg.Durable, s.deleteVersionsSQL(key, ids, byAnyID, &deleted))
	} else {
		deleted, err = writeShared(ctx, &s.batched.versionDeletions, versionDeletion{key, slices.Clone(ids)})
	}
	switch {
	case err != nil:
		return nil, fmt.Errorf("delete from %q: %w", key, err)
	case deleted.isStream:
		return nil, message.ErrStream
	}
	return deleted.versions, nil
}

// A versionDeletion holds the arguments of a call of DeleteVersions without byAnyID.
type versionDeletion struct {
	key string
	ids []int64
}

// deletedVersions is the result of deleting versions from one key.
type deletedVersions struct {
	isStream bool // nothing was deleted, because the key is a stream
	versions []store.Version
}

// deleteVersionsSQL returns a statement that deletes versions from key, and sets deleted.
func (s *Store) deleteVersionsSQL(key string, ids []int64, byAnyID bool, deleted *deletedVersions) pg.Statement {
	return pg.Statement{
		SQL:  "SELECT * FROM gopush.delete_versions_v1($1, $2, $3, $4)",
		Args: []any{[]byte(key), ids, byAnyID, s.now()},
		Scan: func(row pgx.Rows) error {
			var mids, firsts []int64
			*deleted = deletedVersions{}
			err := row.Scan(&deleted.isStream, &mids, &firsts)
			for i := range min(len(mids), len(firsts)) {
				deleted.versions = append(deleted.versions, store.Version{ID: mids[i], First: firsts[i]})
			}
			return err
		},
	}
}

// maxLockedKeys limits the keys of one transaction of deleteVersionsShared. Each needs a statement,
// and pushes to any of them wait until the commit.
const maxLockedKeys = 16

// deleteVersionsShared performs several calls of DeleteVersions with one statement for each key. If
// calls name the same message, the first of them has deleted it.
func (s *Store) deleteVersionsShared(ctx context.Context, calls []versionDeletion) []store.Result[deletedVersions] {
	idsByKey := map[string][]int64{}
	for _, call := range calls {
		idsByKey[call.key] = append(idsByKey[call.key], call.ids...)
	}

	byKey := map[string]*store.Result[deletedVersions]{}
	sorted := slices.Sorted(maps.Keys(idsByKey)) // Keys are locked in byte order.
	for keys := range slices.Chunk(sorted, maxLockedKeys) {
		var statements []pg.Statement
		for _, key := range keys {
			byKey[key] = new(store.Result[deletedVersions])
			statements = append(statements, s.deleteVersionsSQL(key, idsByKey[key], false, &byKey[key].Value))
		}
		err := s.db.Run(ctx, pg.Durable, statements...)
		for _, key := range keys {
			byKey[key].Err = err
		}
	}

	results := make([]store.Result[deletedVersions], len(calls))
	for i, call := range calls {
		ofKey := byKey[call.key]
		results[i].Value, results[i].Err = ofKey.Value.take(call.ids), ofKey.Err
	}
	return results
}

// take removes the versions with the given IDs from d, and returns them.
func (d *deletedVersions) take(ids []int64) deletedVersions {
	taken := deletedVersions{isStream: d.isStream}
	d.versions = slices.DeleteFunc(d.versions, func(v store.Version) bool {
		isNamed := slices.Contains(ids, v.ID)
		if isNamed {
			taken.versions = append(taken.versions, v)
		}
		return isNamed
	})
	return taken
}
