package auditlog

import (
	"cmp"
	"encoding/json"
	"fmt"
	"slices"
	"strconv"
	"strings"
	"time"
)

// Entry is an action as the journal stores it. Operators see it as JSON.
type Entry struct {
	ID       string          `json:"id"`   // position in a listing, used for paging
	Time     time.Time       `json:"time"` // strictly increasing on each node
	Node     string          `json:"node"`
	By       string          `json:"by"` // name of the API key
	Address  string          `json:"address,omitempty"`
	Action   string          `json:"action"`
	Keys     []string        `json:"keys,omitempty"`      // at most maxEntryKeys
	More     int             `json:"more_keys,omitempty"` // how many keys did not fit into Keys
	User     string          `json:"user,omitempty"`
	Messages []string        `json:"messages,omitempty"` // at most maxEntryKeys IDs; empty means all
	Reason   string          `json:"reason,omitempty"`   // reason that the administrator gave
	Result   json.RawMessage `json:"result"`
}

// MayOmitMessages reports whether the action may have affected more messages than e lists.
func (e *Entry) MayOmitMessages() bool { return len(e.Messages) == maxEntryKeys }

// formatID builds the ID of e from its time and node.
func (e *Entry) formatID() string { return strconv.FormatInt(e.Time.UnixMicro(), 10) + "-" + e.Node }

// parseID returns an entry with the time and node in id. ok is false if id is malformed.
func parseID(id string) (e Entry, ok bool) {
	// The time is in Unix microseconds. A caller who passes a date or a Unix time in seconds by
	// mistake has fewer digits, and gets an error instead of an empty page.
	const minDigits = 15
	micros, node, hasNode := strings.Cut(id, "-")
	n, err := strconv.ParseInt(micros, 10, 64)
	if err != nil || !hasNode || len(micros) < minDigits {
		return Entry{}, false
	}
	return Entry{Time: time.UnixMicro(n), Node: node}, true
}

// Compare returns a negative number if e comes before f in a listing, which has the newest entry
// first.
func (e *Entry) Compare(f *Entry) int {
	return cmp.Or(f.Time.Compare(e.Time), cmp.Compare(e.Node, f.Node))
}

// marshal returns e as JSON. Encoding an Entry cannot fail.
func (e *Entry) marshal() []byte {
	text, err := json.Marshal(e)
	if err != nil {
		panic(err)
	}
	return text
}

// Size limits of an entry.
const (
	maxEntryKeys   = 20 // also limits the message IDs
	MaxReasonBytes = 1000
	maxResultBytes = 1000
	maxUserBytes   = 1024 // the length of the longest user ID
)

// toEntry converts a to an Entry within the size limits. The caller sets the ID, time and node.
func (a *Action) toEntry() Entry {
	result, err := json.Marshal(a.Result)
	if err != nil || len(result) > maxResultBytes {
		result, _ = json.Marshal(truncate(fmt.Sprint(a.Result), maxResultBytes))
	}
	return Entry{
		By:       a.By,
		Address:  a.Address,
		Action:   a.Name,
		Keys:     slices.Clone(a.Keys[:min(len(a.Keys), maxEntryKeys)]),
		More:     max(0, len(a.Keys)-maxEntryKeys),
		User:     truncate(a.User, maxUserBytes),
		Messages: slices.Clone(a.Messages[:min(len(a.Messages), maxEntryKeys)]),
		Reason:   truncate(a.Reason, MaxReasonBytes),
		Result:   result,
	}
}

// truncate cuts text to at most maxBytes, and removes invalid UTF-8.
func truncate(text string, maxBytes int) string {
	return strings.ToValidUTF8(text[:min(len(text), maxBytes)], "")
}
