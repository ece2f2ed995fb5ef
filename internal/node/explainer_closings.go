package node

import (
	"context"
	"slices"
	"time"

	"gopush/internal/records"
)

// closingTime is the maximum time between the end of a connection and the matching entry in the
// audit log. The times differ because nodes close connections one by one, and their clocks are not
// exactly in sync.
const closingTime = 5 * time.Second

// addClosings sets Closing in the records of kicked connections, from the audit log. It ignores
// nodes that do not answer, because the query for records already reports them.
func (e *explainer) addClosings(ctx context.Context, key string, all []records.Record) error {
	if !slices.ContainsFunc(all, isKicked) {
		return nil
	}
	done, _, err := e.deleted.find(ctx, auditQuery{Key: key, Limit: deletionsKept})
	if err != nil {
		return err
	}
	for i := range all {
		if !isKicked(all[i]) {
			continue
		}
		nearest := closingTime
		for _, entry := range done {
			isRevoked := entry.Action == "revoke tokens"
			apart := entry.Time.Sub(all[i].Ended).Abs()
			if (isRevoked || entry.Action == "disconnect clients" || entry.Action == "disconnect a client") && apart < nearest {
				nearest = apart
				all[i].Closing = &records.Closing{By: entry.By, Reason: entry.Reason, IsRevoked: isRevoked}
			}
		}
	}
	return nil
}

func isKicked(r records.Record) bool { return r.Reason == "kicked" }
