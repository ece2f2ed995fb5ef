package postgres

import (
	"context"
	"errors"
	"fmt"
	"time"

	"github.com/jackc/pgx/v5"

	"gopush/internal/message"
	"gopush/internal/store"
	"gopush/internal/store/pg"
)

// The statements of a copy need no function of a later revision, so that the source needs no
// migration.
const (
	copySettingsSQL = `SELECT set_config('jit', 'off', true),
		set_config('enable_seqscan', 'off', true), set_config('enable_bitmapscan', 'off', true)`
	readOnlySQL = "SELECT set_config('transaction_read_only', 'on', true)"

	statusSQL = `SELECT identity::text, greatest(created, dropped, lost),
			greatest(lower_bound, lost, (SELECT max(mid) FROM gopush.limits)),
			ARRAY(SELECT 'node ' || encode(name, 'escape') || ' at ' || encode(address, 'escape')
				FROM gopush.announcements WHERE seen > clock_timestamp() - interval '10 s' ORDER BY 1)
		FROM gopush.meta`
	itemsSQL = "SELECT version, value, expires, set_name, head || tail FROM gopush.items"

	// A restart of the server ends the term, but loses nothing.
	isReplacedSQL = `SELECT true, t.oids <> s.oids, t.system, t.timeline FROM gopush.terms t, gopush.this_server s
		WHERE NOT EXISTS (SELECT FROM gopush.current_term) ORDER BY t.number DESC LIMIT 1`
	timelineSQL = "SELECT (pg_control_system()).system_identifier, left(pg_walfile_name(pg_current_wal_insert_lsn()), 8)"

	// The view this_copy is missing before the revision 7, and is empty after a restore of the
	// definitions alone.
	copyViewSQL    = "SELECT true, relispopulated FROM pg_class WHERE oid = to_regclass('gopush.this_copy')"
	isOtherCopySQL = "SELECT gopush.is_other_copy_v1()"

	exportKeysSQL = `SELECT r.key, r.id, gopush.last_after_loss_v1(r.last, r.since, s.lost), r.added,
			greatest(r.since, s.lost), r.present,
			(SELECT meta FROM gopush.messages m WHERE m.key_id = r.id ORDER BY mid DESC LIMIT 1)
		FROM (SELECT * FROM gopush.records WHERE key > $1 ORDER BY key LIMIT $2) r, gopush.meta s ORDER BY r.key`
	exportGroupsSQL = `SELECT g.key, g.name, g.last, g.read, c.ids, c.names, c.times,
			gopush.read_pending_v1(g.id, 0, NULL)
		FROM gopush.groups g, LATERAL (
			SELECT array_agg(id) AS ids, array_agg(name) AS names, array_agg(seen) AS times
			FROM gopush.consumers WHERE group_id = g.id) c
		WHERE g.key BETWEEN $1 AND $2`
	exportMessagesSQL = `SELECT k.n, m.* FROM unnest($1::bigint[]) WITH ORDINALITY k(id, n), LATERAL (
		SELECT mid, prev, expires, gid, form, payload, meta FROM gopush.messages
		WHERE key_id = k.id ORDER BY mid OFFSET 0) m`
)

const (
	exportPageKeys = 1000
	// copyTimeout replaces the default timeout, because a statement may read or delete a whole
	// table.
	copyTimeout = 7 * 24 * time.Hour
)

// source implements store.Source. Its transactions are read-only.
type source struct{ db *pg.DB }

// OpenSource opens the store to be copied. Unlike Open, it neither creates nor migrates the tables.
func OpenSource(cfg Config) (store.Source, error) {
	db, err := pg.Open(cfg.DB.WithPatience(store.CopyPatience))
	if err != nil {
		return nil, err
	}
	s := &source{db}
	if err := s.check(context.Background()); err != nil {
		db.Close()
		return nil, err
	}
	return s, nil
}

// check returns an error if the schema has no store of a known format, or may have lost data that
// no node has declared as lost. A copy would hide such a loss from clients.
func (s *source) check(ctx context.Context) error {
	var installed int
	err := s.db.Read(ctx, pg.Into(&installed), "SELECT format FROM gopush.formats WHERE part = $1", Part().Name)
	switch {
	case isSchemaMissing(err) || err == nil && installed == 0:
		return fmt.Errorf("the schema %s holds no store; check postgres.url and postgres.schema", s.db.Schema())
	case err != nil:
		return pg.AddHint(err)
	case installed > format:
		return fmt.Errorf("the schema %s has format %d, and this gopush knows only formats up to %d; upgrade gopush", s.db.Schema(), installed, format)
	}
	isReplaced, err := s.isReplaced(ctx)
	if err != nil {
		return err
	}
	if isReplaced {
		return errors.New("PostgreSQL was restored or has failed over since a node last used it: start a node and stop it again, so that it checks for lost data")
	}
	return nil
}

// isReplaced reports whether the data was restored, or the server has failed over, since the latest
// term began.
func (s *source) isReplaced(ctx context.Context) (bool, error) {
	var hasTermEnded, hasOtherOIDs bool
	var system, systemNow int64
	var timeline, timelineNow string
	if err := s.db.Read(ctx, pg.Into(&hasTermEnded, &hasOtherOIDs, &system, &timeline), isReplacedSQL); err != nil {
		return false, err
	}
	if !hasTermEnded {
		return false, nil
	}
	if hasOtherOIDs {
		return true, nil
	}
	if timeline != "" {
		err := s.db.Read(ctx, pg.Into(&systemNow, &timelineNow), timelineSQL)
		isSameServer := err == nil && (system == 0 || system == systemNow) && timeline == timelineNow
		if !isSameServer {
			return true, nil
		}
	}
	return s.isOtherCopy(ctx)
}

// isOtherCopy reports whether the view this_copy shows a restore that no node has noticed.
func (s *source) isOtherCopy(ctx context.Context) (bool, error) {
	var hasView, isFilled, isOther bool
	if err := s.db.Read(ctx, pg.Into(&hasView, &isFilled), copyViewSQL); err != nil || !hasView {
		return false, err
	}
	if !isFilled {
		return true, nil
	}
	err := s.db.Read(ctx, pg.Into(&isOther), isOtherCopySQL)
	return isOther, err
}

// Close implements store.Source.
func (s *source) Close() error {
	s.db.Close()
	return nil
}

// read runs a query. The function scan may block, because the rows are not read ahead.
func (s *source) read(ctx context.Context, scan func(pgx.Rows) error, sql string, args ...any) error {
	ctx, cancel := context.WithTimeout(ctx, copyTimeout)
	defer cancel()
	var scanErr error
	err := s.db.Run(ctx, pg.ReadOnly, pg.Statement{SQL: readOnlySQL}, pg.Statement{SQL: pg.LiftTimeoutsSQL}, pg.Statement{SQL: copySettingsSQL}, pg.Statement{
		SQL: sql, Args: args,
		Scan: func(rows pgx.Rows) error {
			if scanErr = scan(rows); scanErr != nil {
				cancel() // Otherwise the driver would read all remaining rows.
			}
			return scanErr
		},
	})
	if scanErr != nil {
		return scanErr
	}
	return err
}

// Status implements store.Source.
func (s *source) Status(ctx context.Context) (status store.Status, err error) {
	if err := s.read(ctx, pg.Into(&status.Identity, &status.Since, &status.IDLimit, &status.Nodes), statusSQL); err != nil {
		return status, err
	}
	err = s.read(ctx, func(row pgx.Rows) error {
		mark, err := scanNamedItem(row)
		status.Mark = &mark
		return err
	}, itemsSQL+" WHERE set_name = $1", []byte(store.CopyMarkSet))
	return status, err
}

// scanNamedItem scans a row of itemsSQL.
func scanNamedItem(row pgx.Rows) (it store.Item, err error) {
	var expires int64
	var set, name []byte
	err = row.Scan(&it.Version, &it.Value, &expires, &set, &name)
	it.Set, it.Name, it.Expires = string(set), string(name), store.ItemExpiry(expires)
	return it, err
}

// Export implements store.Source.
func (s *source) Export(ctx context.Context, b *store.Batcher) error {
	for _, export := range []func(context.Context, *store.Batcher) error{s.exportKeys, s.exportIdemKeys, s.exportTokens, s.exportItems} {
		if err := export(ctx, b); err != nil {
			return err
		}
	}
	return nil
}

// exportedKey is a key without its messages.
type exportedKey struct {
	key     string
	id      int64
	info    store.Info
	groups  []store.GroupRecord
	pending []store.PendingRecord
	lineage store.Lineage
}

func (s *source) exportKeys(ctx context.Context, b *store.Batcher) error {
	for after := ""; ; {
		page, err := s.readKeyPage(ctx, after)
		if err != nil || len(page) == 0 {
			return err
		}
		if err := s.readGroups(ctx, page); err != nil {
			return err
		}
		if err := s.readLineages(ctx, page); err != nil {
			return err
		}
		if err := s.exportPage(ctx, b, page); err != nil {
			return err
		}
		after = page[len(page)-1].key
	}
}

func (s *source) readKeyPage(ctx context.Context, after string) (page []*exportedKey, err error) {
	err = s.read(ctx, func(row pgx.Rows) error {
		var k exportedKey
		var key, newestMeta []byte
		if err := row.Scan(&key, &k.id, &k.info.Last, &k.info.Added, &k.info.Since, &k.info.Exists, &newestMeta); err != nil {
			return err
		}
		meta, err := message.DecodeMeta(newestMeta)
		k.key, k.info.IsStream = string(key), meta.StreamKind() != message.NoStream
		page = append(page, &k)
		return err
	}, exportKeysSQL, append([]byte{}, after...), exportPageKeys)
	return page, err
}

// readGroups adds the groups and the pending entries to the keys of a page.
func (s *source) readGroups(ctx context.Context, page []*exportedKey) error {
	byKey := make(map[string]*exportedKey, len(page))
	for _, k := range page {
		byKey[k.key] = k
	}
	return s.read(ctx, func(row pgx.Rows) error {
		var g store.GroupRecord
		var key, name []byte
		var ids, times []int64
		var names [][]byte
		var pending [][]int64
		if err := row.Scan(&key, &name, &g.Last, &g.Read, &ids, &names, &times, &pending); err != nil {
			return err
		}
		k, consumers := byKey[string(key)], make(map[int64]string, len(ids))
		if k == nil {
			return fmt.Errorf("a node has created the key %q meanwhile", key)
		}
		g.Name = string(name)
		for i, id := range ids {
			consumers[id] = string(names[i])
			g.Consumers = append(g.Consumers, message.Consumer{Name: consumers[id], Seen: time.UnixMilli(times[i])})
		}
		k.groups = append(k.groups, g)
		for _, p := range pending { // See read_pending_v1.
			entry := message.Pending{ID: p[0], Consumer: consumers[p[1]], Delivered: time.UnixMilli(p[2]), Count: p[3]}
			k.pending = append(k.pending, store.PendingRecord{Group: g.Name, Pending: entry})
		}
		return nil
	}, exportGroupsSQL, []byte(page[0].key), []byte(page[len(page)-1].key))
}

// exportPage adds the keys of a page to b, each followed by its messages.
func (s *source) exportPage(ctx context.Context, b *store.Batcher, page []*exportedKey) error {
	added := 0
	addKeys := func(n int) (err error) {
		for ; added < n && err == nil; added++ {
			k := page[added]
			err = b.AddKey(k.key, k.info, k.groups, k.pending)
			b.SetLineage(k.lineage)
		}
		return err
	}
	var number int // of the key, from 1
	var row messageRow
	var decoded []message.Message
	columns := row.columns(&number)
	err := s.read(ctx, func(rows pgx.Rows) error {
		if err := rows.Scan(columns...); err != nil {
			return err
		}
		if number < added {
			return errors.New("PostgreSQL has returned the messages out of order")
		}
		decoded = decoded[:0]
		if err := errors.Join(addKeys(number), row.appendTo(&decoded, page[number-1].key)); err != nil {
			return err
		}
		return b.AddMessage(decoded[0])
	}, exportMessagesSQL, column(page, func(k *exportedKey) int64 { return k.id }))
	if err != nil {
		return err
	}
	return addKeys(len(page))
}

func (s *source) exportIdemKeys(ctx context.Context, b *store.Batcher) error {
	return s.read(ctx, func(row pgx.Rows) error {
		var digest [16]byte
		var id, expires int64
		if err := row.Scan(&digest, &id, &expires); err != nil {
			return err
		}
		return b.AddIdemKey(store.IdemRecord{Hash: digest, ID: id, Expires: time.UnixMilli(expires)})
	}, "SELECT name, mid, expires FROM gopush.idempotency")
}

func (s *source) exportTokens(ctx context.Context, b *store.Batcher) error {
	return s.read(ctx, func(row pgx.Rows) error {
		var key, hash []byte
		var lifetime, expires int64
		if err := row.Scan(&key, &hash, &lifetime, &expires); err != nil {
			return err
		}
		t := store.TokenRecord{Key: string(key), Lifetime: time.Duration(lifetime), Expires: time.UnixMilli(expires)}
		copy(t.Hash[:], hash)
		return b.AddToken(t)
	}, "SELECT key, hash, lifetime, expires FROM gopush.tokens")
}

func (s *source) exportItems(ctx context.Context, b *store.Batcher) error {
	return s.read(ctx, func(row pgx.Rows) error {
		it, err := scanNamedItem(row)
		if err != nil {
			return err
		}
		return b.AddItem(it)
	}, itemsSQL)
}
