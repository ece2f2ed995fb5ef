// Package auditlog records the actions of administrators, regardless of the protocol that they use.
// It shows who deleted messages, disconnected clients, revoked tokens or drained a node.
//
//	Action ─┬─> a line in the node's log
//	        └─> Journal ─> the most recent entries, in memory and in files
package auditlog

import (
	"context"
	"encoding/json"
	"log/slog"
	"reflect"

	"gopush/internal/base/logqueue"
)

// Action is a destructive operation by an administrator, such as deleting messages, revoking tokens
// or closing connections.
type Action struct {
	By       string // name of the API key; see trust.AdministratorName
	Address  string // caller's address as "IP:PORT"; empty if unknown
	Name     string // for example "delete messages"
	Keys     []string
	User     string   // the affected user, if any
	Messages []string // IDs of the affected messages of a key; empty means all
	Reason   string   // reason that the administrator gave
	Result   any      // result that the caller receives
}

// maxLoggedKeys limits the keys in one log line, because a command may delete thousands of keys.
const maxLoggedKeys = 100

// Log writes the action to log as one line. It may wait briefly, so an event loop must not call it.
func (a Action) Log(log *slog.Logger) {
	attributes := []any{"action", a.Name}
	if len(a.Keys) > 0 {
		attributes = append(attributes, "keys", a.Keys[:min(len(a.Keys), maxLoggedKeys)])
	}
	if more := len(a.Keys) - maxLoggedKeys; more > 0 {
		attributes = append(attributes, "more_keys", more)
	}
	if a.User != "" {
		attributes = append(attributes, "user", a.User)
	}
	attributes = append(attributes, "by", a.By)
	if a.Address != "" {
		attributes = append(attributes, "addr", a.Address)
	}
	if a.Reason != "" {
		attributes = append(attributes, "reason", truncate(a.Reason, MaxReasonBytes))
	}
	result := a.Result
	if k := reflect.Indirect(reflect.ValueOf(result)).Kind(); k == reflect.Struct || k == reflect.Map {
		// A log in text would show the fields in the syntax of Go.
		if text, err := json.Marshal(result); err == nil {
			result = json.RawMessage(text)
		}
	}
	log.InfoContext(logqueue.Important(), "done by an administrator", append(attributes, "result", result)...)
}

type versionsKey struct{}

// WithVersions returns a context for an action, in which NoteVersions appends to ids. Each version of
// an edited or replaced message has its own ID, so an action can affect IDs that its request does
// not name.
func WithVersions(ctx context.Context, ids *[]int64) context.Context {
	return context.WithValue(ctx, versionsKey{}, ids)
}

// NoteVersions records that the action of ctx has also affected the versions with these IDs. Only the
// goroutine of the action may call it.
func NoteVersions(ctx context.Context, ids []int64) {
	if noted, ok := ctx.Value(versionsKey{}).(*[]int64); ok {
		*noted = append(*noted, ids...)
	}
}
