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
	"slices"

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

// A kind is a category of audit entries. When the list of recent entries is full, the kind with the
// most entries loses its oldest entry.
type kind struct {
	action         string
	isAboutMessage bool // the action names single messages, and not a whole key
}

// recent holds at most maxEntries entries, oldest first within each kind. A further entry displaces
// the oldest one of the most frequent kind. So routine actions, such as edits or a worker's XDEL,
// cannot displace rare ones, such as erasures. The zero value is empty.
type recent struct {
	byKind map[kind][]Entry
	count  int
}

// add adds an entry that is newer than all others.
func (r *recent) add(e Entry) {
	if r.byKind == nil {
		r.byKind = map[kind][]Entry{}
	}
	k := kind{action: e.Action, isAboutMessage: len(e.Messages) > 0}
	r.byKind[k] = append(r.byKind[k], e)
	if r.count < maxEntries {
		r.count++
		return
	}

	largest := k
	for other, entries := range r.byKind {
		if len(entries) > len(r.byKind[largest]) {
			largest = other
		}
	}
	r.byKind[largest][0] = Entry{} // This frees the entry's texts.
	r.byKind[largest] = r.byKind[largest][1:]
	if len(r.byKind[largest]) == 0 {
		delete(r.byKind, largest)
	}
}

// find returns the newest wanted entries, newest first, up to the given limit.
func (r *recent) find(limit int, isWanted func(*Entry) bool) (found []Entry) {
	for _, entries := range r.byKind {
		foundOfKind := 0
		for i := len(entries) - 1; i >= 0 && foundOfKind < limit; i-- {
			if isWanted(&entries[i]) {
				found = append(found, entries[i])
				foundOfKind++
			}
		}
	}
	slices.SortFunc(found, func(a, b Entry) int { return a.Compare(&b) })
	return found[:min(len(found), max(limit, 0))]
}
