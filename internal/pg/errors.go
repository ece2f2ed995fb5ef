package pg

import (
	"errors"
	"fmt"
	"slices"
	"strings"

	"github.com/jackc/pgx/v5"
	"github.com/jackc/pgx/v5/pgconn"

	"gopush/internal/store"
)

// SQLSTATE codes on which callers decide. See "PostgreSQL Error Codes" in PostgreSQL's manual.
const (
	CodeReadOnly = "25006"
	CodeDiskFull = "53100"
	CodeNoRights = "42501"
)

var errWaitCancelled = errors.New("the commit stopped waiting for the synchronous standby, so a failover may undo it")

// Code returns the SQLSTATE of err, or "" if the server did not report err.
func Code(err error) string {
	if reported, ok := errors.AsType[*pgconn.PgError](err); ok {
		return reported.Code
	}
	return ""
}

// unavailable marks err as an error after which nothing has changed. It returns nil for nil.
func unavailable(err error) error {
	if err == nil {
		return nil
	}
	return fmt.Errorf("%w: PostgreSQL: %w", store.ErrUnavailable, oneLine{err})
}

// oneLine joins the lines of an error. The driver writes one line for each attempt to connect.
type oneLine struct{ error }

func (e oneLine) Unwrap() error { return e.error }

func (e oneLine) Error() string {
	lines := slices.Compact(strings.Split(e.error.Error(), "\n\t"))
	return strings.Replace(strings.Join(lines, "; "), ":; ", ": ", 1)
}

// commitOutcome classifies the result of statements that end with COMMIT.
func commitOutcome(c *pgconn.PgConn, err error) error {
	if stateOf(c).waitCancelled {
		err = errWaitCancelled
	}
	if err == nil || changedNothing(err) {
		return unavailable(err)
	}
	return fmt.Errorf("%w: PostgreSQL: %w", store.ErrUnknown, oneLine{err})
}

// changedNothing reports whether err proves that the transaction did not commit.
func changedNothing(err error) bool {
	if _, ok := errors.AsType[pgx.ErrPreprocessingBatch](err); ok {
		return true
	}
	reported, ok := errors.AsType[*pgconn.PgError](err)
	if !ok {
		return false
	}
	// A fatal error can come after the commit. With class 08, a pooler reports that it has lost the
	// server.
	return reported.SeverityUnlocalized == "ERROR" && !strings.HasPrefix(reported.Code, "08")
}

// noteCancelledWait records the warning that is the only sign of a commit that succeeded without
// its synchronous standby. The warning has no code of its own, and its text may be translated.
func noteCancelledWait(c *pgconn.PgConn, n *pgconn.Notice) {
	if n.Routine == "SyncRepWaitForLSN" && n.SeverityUnlocalized == "WARNING" {
		stateOf(c).waitCancelled = true
	}
}
