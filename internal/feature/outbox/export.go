package outbox

import (
	"context"
	"time"

	"github.com/jackc/pgx/v5"
)

// An ExportedRow is a row that waits in the outbox, or that a node has rejected.
type ExportedRow struct {
	Key        string
	Created    time.Time
	Payload    []byte
	IsRejected bool

	id          int64
	isScheduled bool
}

// VisitUser calls visit for each row that EraseUser would delete, until visit fails. No transaction
// is open during these calls.
func (r *Relay) VisitUser(ctx context.Context, e Erasure, visit func(*ExportedRow) error) error {
	if err := r.checkWithdrawal(ctx); err != nil {
		return err
	}
	// The order matters, because rows move from the first table to the second.
	if err := r.table.visitUser(ctx, "gopush.outbox", e, visit); err != nil {
		return err
	}
	return r.table.visitUser(ctx, "gopush.outbox_rejected", e, func(row *ExportedRow) error {
		row.IsRejected = true
		return visit(row)
	})
}

func (t table) visitUser(ctx context.Context, name string, e Erasure, visit func(*ExportedRow) error) error {
	for after := int64(0); ; {
		var page []*ExportedRow
		err := t.withdraw(ctx, func(rows pgx.Rows) error {
			row := new(ExportedRow)
			page = append(page, row)
			return rows.Scan(&row.id, &row.Key, &row.Created, &row.Payload, &row.isScheduled)
		}, `SELECT id, key, created, payload, coalesce(tags -> 0 ? 'at', false) FROM `+name+`
			WHERE id > $1 AND created <= $2 AND EXISTS (SELECT FROM unnest($3::text[]) AS ending WHERE strpos(key, ending) > 0)
			ORDER BY id LIMIT 16`, after, e.Until.UTC(), e.Endings)
		if err != nil || len(page) == 0 {
			return err
		}
		for _, row := range page {
			after = row.id
			if e.IsOwn(row.Key) || row.isScheduled && e.IsReserved(row.Key) {
				if err := visit(row); err != nil {
					return err
				}
			}
		}
	}
}
