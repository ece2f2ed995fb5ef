package auditlog

import (
	"errors"
	"slices"
)

// ErrID is returned by Find for a malformed entry ID.
var ErrID = errors.New("this is not the ID of an entry")

// A Query selects entries. An empty field matches every entry.
type Query struct {
	Key, User string
	// OwnersOf returns the users for whom a key is reserved. An action on such a key concerns them
	// too. It may be nil.
	OwnersOf func(key string) []string
	// After is the ID of the last entry of the previous page. A listing has the newest entry first,
	// so After selects the older entries. That entry may belong to another node, or may no longer
	// exist.
	After string
	Limit int
}

// Find returns at most q.Limit entries, newest first.
func (j *Journal) Find(q Query) (found []Entry, err error) {
	lastListed, ok := parseID(q.After)
	if !ok && q.After != "" {
		return nil, ErrID
	}
	j.mu.Lock()
	defer j.mu.Unlock()
	return j.entries.find(q.Limit, func(e *Entry) bool {
		isUnlisted := q.After == "" || lastListed.Compare(e) < 0
		return isUnlisted && q.matchesKey(e) && q.matchesUser(e)
	}), nil
}

func (q *Query) matchesKey(e *Entry) bool { return q.Key == "" || slices.Contains(e.Keys, q.Key) }

func (q *Query) matchesUser(e *Entry) bool {
	if q.User == "" || e.User == q.User {
		return true
	}
	// An action on one user does not concern the users who share a key with that user.
	if e.User != "" || q.OwnersOf == nil {
		return false
	}
	return slices.ContainsFunc(e.Keys, func(key string) bool { return slices.Contains(q.OwnersOf(key), q.User) })
}
