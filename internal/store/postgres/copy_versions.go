package postgres

import (
	"context"
	"strconv"
	"strings"
	"time"

	"github.com/jackc/pgx/v5"

	"gopush/internal/store"
	"gopush/internal/store/pg"
)

const (
	// Each row has the position of its key, counted from 1, and either the IDs of a series or a
	// run.
	exportLineagesSQL = `SELECT k.n, l.adopted, x.mids, x.before, x.last
		FROM unnest($1::bigint[]) WITH ORDINALITY k(id, n) JOIN gopush.lineages l ON l.key_id = k.id, LATERAL (
			SELECT ARRAY(SELECT mid FROM gopush.series_chunks c, unnest(c.mids) mid
				WHERE c.key_id = s.key_id AND c.hash = s.hash ORDER BY mid) || s.mids AS mids, 0 AS before, 0 AS last
			FROM gopush.series s WHERE s.key_id = k.id
			UNION ALL SELECT NULL, before, last FROM gopush.runs WHERE key_id = k.id) x
		ORDER BY k.n, x.last`

	keyOfRowSQL       = "LATERAL (SELECT id FROM gopush.keys WHERE key = u.key OFFSET 0) k"
	importLineagesSQL = `INSERT INTO gopush.lineages SELECT k.id, max(indexed), max(adopted), 0, max(sweep_at), key
		FROM unnest($1::bytea[], $2::bigint[], $3::bigint[], $4::bigint[]) u(key, indexed, adopted, sweep_at), ` + keyOfRowSQL + `
		GROUP BY k.id, key ON CONFLICT (key_id) DO UPDATE SET indexed = excluded.indexed`
	importRunsSQL = `INSERT INTO gopush.runs SELECT k.id, last, before
		FROM unnest($1::bytea[], $2::bigint[], $3::bigint[]) u(key, last, before), ` + keyOfRowSQL
	// The column "bound" is the first ID of a series, or the last ID of a chunk.
	selectIDListsSQL = ` SELECT k.id, bound, gopush.series_hash_v1(series), encode(mids, 'escape')::bigint[]
		FROM unnest($1::bytea[], $2::bytea[], $3::bytea[], $4::bigint[]) u(key, series, mids, bound), ` + keyOfRowSQL
)

// readLineages adds the lineages to the keys of a page. A store of gopush 0.5.0 has none.
func (s *source) readLineages(ctx context.Context, page []*exportedKey) error {
	var hasTables bool
	if err := s.read(ctx, pg.Into(&hasTables), "SELECT to_regclass('gopush.lineages') IS NOT NULL"); err != nil || !hasTables {
		return err
	}
	return s.read(ctx, func(row pgx.Rows) error {
		var number, adopted int64
		var ids []int64
		var run store.Run
		if err := row.Scan(&number, &adopted, &ids, &run.Before, &run.Last); err != nil {
			return err
		}
		l := &page[number-1].lineage
		l.Adopted = adopted
		if len(ids) > 0 {
			l.Series = append(l.Series, ids)
		} else {
			l.Runs = append(l.Runs, run)
		}
		return nil
	}, exportLineagesSQL, column(page, func(k *exportedKey) int64 { return k.id }))
}

// seriesStatements returns the statements that store the series of the parts.
func (t *target) seriesStatements(parts []store.KeyPart) []pg.Statement {
	lineages, runs, series, chunks := newRows(1, 3), newRows(1, 2), newRows(3, 1), newRows(3, 1)
	latestSweep := t.store.now() + (7 * 24 * time.Hour).Milliseconds()
	for _, part := range parts {
		for _, r := range part.Series {
			full, newest := r.Chunks()
			lineages.add([]string{part.Key}, newest[len(newest)-1], r.Adopted, min(r.Expires.UnixMilli(), latestSweep))
			series.add([]string{part.Key, r.Series, formatArray(newest)}, r.IDs[0])
			for _, chunk := range full {
				chunks.add([]string{part.Key, r.Series, formatArray(chunk)}, chunk[len(chunk)-1])
			}
			for _, run := range r.Runs {
				runs.add([]string{part.Key}, run.Last, run.Before)
			}
		}
	}
	all := lineages.appendTo(nil, importLineagesSQL)
	all = runs.appendTo(all, importRunsSQL)
	all = series.appendTo(all, "INSERT INTO gopush.series"+selectIDListsSQL)
	return chunks.appendTo(all, "INSERT INTO gopush.series_chunks"+selectIDListsSQL)
}

// formatArray returns ids as the text of a PostgreSQL array. The lists are sent as texts, because
// the rows of a two-dimensional array cannot differ in length.
func formatArray(ids []int64) string {
	return "{" + strings.Join(column(ids, func(id int64) string { return strconv.FormatInt(id, 10) }), ",") + "}"
}
