package postgres

import (
	"context"
	"fmt"

	"gopush/internal/store"
	"gopush/internal/store/pg"
)

const (
	// The role of a node may lack the right to truncate, which is much faster than deleting.
	clearSQL = `DO $$ BEGIN
		TRUNCATE gopush.messages, gopush.pending, gopush.consumers, gopush.groups, gopush.keys,
			gopush.idempotency, gopush.tokens, gopush.lineages, gopush.series, gopush.series_chunks, gopush.runs;
	EXCEPTION WHEN insufficient_privilege THEN
		DELETE FROM gopush.messages; DELETE FROM gopush.keys;
		DELETE FROM gopush.idempotency; DELETE FROM gopush.tokens;
		DELETE FROM gopush.lineages; DELETE FROM gopush.series;
		DELETE FROM gopush.series_chunks; DELETE FROM gopush.runs;
	END $$`
	clearItemsSQL = "DELETE FROM gopush.items WHERE set_name <> $1"

	// The row of an imported key holds its record, so the copies in the messages are not used.
	importKeysSQL = `INSERT INTO gopush.keys AS k (key, since, last, added, present, first, length, latest, used, sweep_at)
		SELECT key, since, last, added, present, first, length, latest, $10,
			CASE length WHEN 0 THEN gopush.drop_time_v1(last, $10, NULL, $10) ELSE gopush.sweep_time_v1(earliest, $10) END
		FROM unnest($1::bytea[], $2::bigint[], $3::bigint[], $4::bigint[], $5::boolean[], $6::bigint[], $7::bigint[],
			$8::bigint[], $9::bigint[]) u(key, since, last, added, present, first, length, latest, earliest)
		ON CONFLICT (key) DO UPDATE SET first = coalesce(nullif(k.first, 0), excluded.first),
			length = k.length + excluded.length, latest = excluded.latest, sweep_at = least(k.sweep_at, excluded.sweep_at)`
	importMessagesSQL = `INSERT INTO gopush.messages
			(key_id, mid, prev, expires, added, first, length, used, latest, gid, size, form, payload, meta)
		SELECT (ARRAY(SELECT (SELECT id FROM gopush.keys WHERE key = u.key)
				FROM unnest($1::bytea[]) WITH ORDINALITY u(key, n) ORDER BY n))[k],
			mid, prev, expires, 0, 0, 0, 0, nullif(latest, expires), gid, size, form, coalesce(payload, ''), meta
		FROM unnest($2::integer[], $3::bigint[], $4::bigint[], $5::bigint[], $6::bigint[], $7::bigint[], $8::integer[],
			$9::smallint[], $10::bytea[], $11::bytea[]) m(k, mid, prev, expires, latest, gid, size, form, payload, meta)`
	importGroupsSQL = `INSERT INTO gopush.groups (key, name_hash, name, last, read)
		SELECT key, sha256(name), name, last, read
		FROM unnest($1::bytea[], $2::bytea[], $3::bigint[], $4::bigint[]) u(key, name, last, read)`
	groupOfRowSQL      = "LATERAL (SELECT id FROM gopush.groups WHERE key = u.key AND name_hash = sha256(u.group_name) OFFSET 0) g"
	importConsumersSQL = `INSERT INTO gopush.consumers (group_id, name_hash, name, seen)
		SELECT g.id, sha256(name), name, seen
		FROM unnest($1::bytea[], $2::bytea[], $3::bytea[], $4::bigint[]) u(key, group_name, name, seen), ` + groupOfRowSQL
	importPendingSQL = `WITH added AS (
			INSERT INTO gopush.pending (group_id, mid, consumer_id, delivered, deliveries)
			SELECT g.id, mid, (SELECT id FROM gopush.consumers WHERE group_id = g.id AND name_hash = sha256(consumer)),
				delivered, deliveries
			FROM unnest($1::bytea[], $2::bytea[], $3::bytea[], $4::bigint[], $5::bigint[], $6::bigint[])
				u(key, group_name, consumer, mid, delivered, deliveries), ` + groupOfRowSQL + `
			RETURNING group_id)
		UPDATE gopush.groups SET max_pending = max_pending + n
		FROM (SELECT group_id, count(*) AS n FROM added GROUP BY group_id) a WHERE id = a.group_id`
	importIdemKeysSQL = `INSERT INTO gopush.idempotency (name, mid, expires)
		SELECT encode(name, 'hex')::uuid, mid, expires FROM unnest($1::bytea[], $2::bigint[], $3::bigint[]) u(name, mid, expires)`
	importTokensSQL = `INSERT INTO gopush.tokens (key, hash, lifetime, expires)
		SELECT * FROM unnest($1::bytea[], $2::bytea[], $3::bigint[], $4::bigint[])`
	importItemsSQL = `INSERT INTO gopush.items (set_name, head, tail_hash, tail, version, value, expires)
		SELECT set_name, gopush.name_head_v1(name), gopush.name_tail_hash_v1(name), gopush.name_tail_v1(name), version, value, expires
		FROM unnest($1::bytea[], $2::bytea[], $3::bigint[], $4::bytea[], $5::bigint[]) u(set_name, name, version, value, expires)`

	// The losses of the target's earlier data do not concern the copy.
	setSinceSQL = "UPDATE gopush.meta SET created = $1, dropped = 0, lost = 0"
)

// target implements store.Target with a Store that does not sweep.
type target struct {
	source
	store *Store
	// latest is the latest expiry among the imported messages of the current key, in Unix
	// milliseconds.
	latest int64
}

// OpenTarget opens the store to receive a copy. Like Open, it creates or migrates the tables.
func OpenTarget(cfg Config) (store.Target, error) {
	cfg.Log = nil // The health check would log an error for a pause that the copy survives.
	cfg.SweepInterval = copyTimeout
	cfg.DB = cfg.DB.WithPatience(store.CopyPatience)
	s, err := Open(cfg)
	if err != nil {
		return nil, pg.AddHint(err)
	}
	return &target{source: source{s.db}, store: s}, nil
}

// Close implements store.Source.
func (t *target) Close() error { return t.store.Close() }

// PutMark implements store.Target.
func (t *target) PutMark(ctx context.Context, mark store.Item) error {
	return t.store.PutItems(ctx, []store.Item{mark})
}

// DeleteMark implements store.Target.
func (t *target) DeleteMark(ctx context.Context, mark store.Item) error {
	return t.store.DeleteItems(ctx, []store.Item{mark})
}

func (t *target) write(ctx context.Context, statements ...pg.Statement) error {
	ctx, cancel := context.WithTimeout(ctx, copyTimeout)
	defer cancel()
	return t.db.Run(ctx, pg.Durable, append([]pg.Statement{{SQL: pg.LiftTimeoutsSQL}, {SQL: copySettingsSQL}}, statements...)...)
}

// Clear implements store.Target.
func (t *target) Clear(ctx context.Context) error {
	return t.write(ctx, pg.Statement{SQL: clearSQL}, pg.Statement{SQL: clearItemsSQL, Args: []any{[]byte(store.CopyMarkSet)}})
}

// SetBounds implements store.Target.
func (t *target) SetBounds(ctx context.Context, b store.Bounds) error {
	return t.write(ctx, pg.Statement{SQL: setSinceSQL, Args: []any{b.Since}},
		pg.Statement{SQL: "SELECT gopush.set_limit_v1('', $1)", Args: []any{b.IDLimit}})
}

// Import implements store.Target. A batch is one transaction.
func (t *target) Import(ctx context.Context, b *store.Batch) error {
	latest := t.latest
	all := append(t.keyStatements(b.Keys), groupStatements(b.Keys)...)
	all = append(all, t.seriesStatements(b.Keys)...)
	if idem := b.IdemKeys; len(idem) > 0 {
		all = append(all, pg.Statement{SQL: importIdemKeysSQL, Args: []any{
			column(idem, func(r store.IdemRecord) []byte { digest := r.Digest(); return digest[:] }),
			column(idem, func(r store.IdemRecord) int64 { return r.ID }),
			column(idem, func(r store.IdemRecord) int64 { return r.Expires.UnixMilli() }),
		}})
	}
	if tokens := b.Tokens; len(tokens) > 0 {
		all = append(all, pg.Statement{SQL: importTokensSQL, Args: []any{
			column(tokens, func(r store.TokenRecord) []byte { return []byte(r.Key) }),
			column(tokens, func(r store.TokenRecord) []byte { return r.Hash[:] }),
			column(tokens, func(r store.TokenRecord) int64 { return int64(r.Lifetime) }),
			column(tokens, func(r store.TokenRecord) int64 { return r.Expires.UnixMilli() }),
		}})
	}
	if len(b.Items) > 0 {
		all = append(all, pg.Statement{SQL: importItemsSQL, Args: itemArgs(b.Items)})
	}
	const uniqueViolation = "23505"
	err := t.write(ctx, all...)
	if b.IsRepeated && pg.Code(err) == uniqueViolation {
		return nil // The earlier attempt has committed.
	}
	if err != nil {
		t.latest = latest
		return fmt.Errorf("import: %w", err)
	}
	return nil
}

// keyStatements returns the statements that store the records and the messages of the parts.
func (t *target) keyStatements(parts []store.KeyPart) []pg.Statement {
	if len(parts) == 0 {
		return nil
	}
	var firsts, lengths, latests, earliests []int64
	var m struct {
		keyNumbers, sizes                  []int32
		mids, prevs, expires, latest, gids []int64
		forms                              []int16
		payloads, metas                    [][]byte
	}
	for k, part := range parts {
		if !part.IsContinued {
			t.latest = 0
		}
		first, earliest := int64(0), int64(noLimit)
		for i := range part.Messages {
			msg := &part.Messages[i]
			expires := msg.Expires.UnixMilli()
			first, earliest, t.latest = part.Messages[0].ID, min(earliest, expires), max(t.latest, expires)
			m.keyNumbers, m.sizes = append(m.keyNumbers, int32(k+1)), append(m.sizes, int32(msg.Size()))
			m.mids, m.prevs = append(m.mids, msg.ID), append(m.prevs, msg.Prev)
			m.expires, m.latest = append(m.expires, expires), append(m.latest, t.latest)
			m.gids, m.forms = append(m.gids, int64(msg.GID)), append(m.forms, int16(msg.Form))
			m.payloads, m.metas = append(m.payloads, msg.Payload), append(m.metas, msg.Meta.Encode(nil))
		}
		firsts, lengths = append(firsts, first), append(lengths, int64(len(part.Messages)))
		latests, earliests = append(latests, t.latest), append(earliests, earliest)
	}
	keys := column(parts, func(p store.KeyPart) []byte { return []byte(p.Key) })
	return []pg.Statement{
		{SQL: importKeysSQL, Args: []any{
			keys,
			column(parts, func(p store.KeyPart) int64 { return p.Info.Since }),
			column(parts, func(p store.KeyPart) int64 { return p.Info.Last }),
			column(parts, func(p store.KeyPart) int64 { return p.Info.Added }),
			column(parts, func(p store.KeyPart) bool { return p.Info.Exists }),
			firsts, lengths, latests, earliests, t.store.now(),
		}},
		{SQL: importMessagesSQL, Args: []any{keys, m.keyNumbers, m.mids, m.prevs, m.expires, m.latest, m.gids, m.sizes, m.forms, m.payloads, m.metas}},
	}
}

// groupStatements returns the statements that store the groups, consumers and pending entries of
// the parts.
func groupStatements(parts []store.KeyPart) []pg.Statement {
	groups, consumers, pending := newRows(2, 2), newRows(3, 1), newRows(3, 3)
	for _, part := range parts {
		for _, g := range part.Groups {
			groups.add([]string{part.Key, g.Name}, g.Last, g.Read)
			for _, c := range g.Consumers {
				consumers.add([]string{part.Key, g.Name, c.Name}, c.Seen.UnixMilli())
			}
		}
		for _, p := range part.Pending {
			pending.add([]string{part.Key, p.Group, p.Consumer}, p.ID, p.Delivered.UnixMilli(), p.Count)
		}
	}
	return pending.appendTo(consumers.appendTo(groups.appendTo(nil, importGroupsSQL), importConsumersSQL), importPendingSQL)
}

// arrayRows collects rows of names and numbers as one array for each column.
type arrayRows struct {
	names   [][][]byte
	numbers [][]int64
}

func newRows(names, numbers int) arrayRows {
	return arrayRows{make([][][]byte, names), make([][]int64, numbers)}
}

func (r arrayRows) add(names []string, numbers ...int64) {
	for i, name := range names {
		r.names[i] = append(r.names[i], []byte(name))
	}
	for i, number := range numbers {
		r.numbers[i] = append(r.numbers[i], number)
	}
}

// appendTo appends a statement whose arguments are the arrays, unless there is no row.
func (r arrayRows) appendTo(statements []pg.Statement, sql string) []pg.Statement {
	if len(r.names[0]) == 0 {
		return statements
	}
	args := column(r.names, func(array [][]byte) any { return array })
	return append(statements, pg.Statement{SQL: sql, Args: append(args, column(r.numbers, func(array []int64) any { return array })...)})
}
