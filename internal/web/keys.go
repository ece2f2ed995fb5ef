package web

import (
	"context"
	"net/http"
	"slices"
	"time"
)

// Directory lists keys and their consumer groups for operators, across all nodes.
type Directory interface {
	Find(ctx context.Context, q KeyQuery) (KeyPage, error)
	// Groups returns all consumer groups of a key, sorted by name.
	Groups(ctx context.Context, key string) ([]ConsumerGroup, error)
}

// KeyQuery says which keys to list.
type KeyQuery struct {
	Prefix string
	// Busiest sorts by push rate, highest first, and considers about 2,000 recently used keys per
	// node. Otherwise all keys are listed by name.
	Busiest bool
	Idle    bool   // Idle, together with Busiest, appends all other keys, sorted by name.
	Limit   int    // Limit is the approximate page size. Only an empty Next marks the last page.
	After   string // After is the Next of the previous page, or "" for the first page.
}

// KeyPage is the response to GET /v1/keys.
type KeyPage struct {
	Keys    []KeyRow `json:"keys"`
	Next    string   `json:"next,omitempty"` // "" on the last page
	Missing []string `json:"missing"`
}

// KeyRow describes one key in a KeyPage.
type KeyRow struct {
	Key         string  `json:"key"`
	Subscribers int     `json:"subscribers"`
	Stored      int     `json:"stored"`
	Pushes      float64 `json:"pushes"` // recent pushes per second; 0 if there were few
	Last        string  `json:"last,omitempty"`
}

// groupPage is the response to GET /v1/keys/{key}/groups.
type groupPage struct {
	Groups []ConsumerGroup `json:"groups"`
	Next   string          `json:"next,omitempty"`
}

// ConsumerGroup describes a consumer group of a key.
type ConsumerGroup struct {
	Name      string    `json:"name"`
	ReadUpTo  string    `json:"read_up_to,omitempty"`
	Waiting   int       `json:"waiting"` // unread messages; -1 if unknown
	Pending   int       `json:"pending"` // messages read but not acknowledged
	Consumers int       `json:"consumers"`
	Seen      time.Time `json:"seen,omitzero"` // last read by a consumer; absent if none
}

func (l *listener) handleKeys() {
	l.handle(keysPath, keyed, methods{http.MethodGet: l.v1(l.findKeys)})
	l.handle(groupsPath, keyed, methods{http.MethodGet: l.v1(l.groups)})
}

func (l *listener) findKeys(_ http.ResponseWriter, r *http.Request) (any, error) {
	q, err := query(r, "prefix", "sort", "idle", "limit", "after")
	if err != nil {
		return nil, err
	}
	k := KeyQuery{Prefix: q.Get("prefix"), After: q.Get("after")}
	if k.Busiest, err = isChosen(q.Get("sort"), "sort", "rate", "name"); err != nil {
		return nil, err
	}
	if k.Idle, err = isChosen(q.Get("idle"), "idle", "1", "0"); err != nil {
		return nil, err
	}
	if k.Limit, err = pageLimit(q.Get("limit")); err != nil {
		return nil, err
	}
	page, err := l.cfg.Directory.Find(r.Context(), k)
	page.Keys, page.Missing = orEmpty(page.Keys), orEmpty(page.Missing)
	return page, err
}

func (l *listener) groups(_ http.ResponseWriter, r *http.Request) (any, error) {
	q, err := query(r, "limit", "after")
	if err != nil {
		return nil, err
	}
	limit, err := pageLimit(q.Get("limit"))
	if err != nil {
		return nil, err
	}
	groups, err := l.cfg.Directory.Groups(r.Context(), r.PathValue("key"))
	if err != nil {
		return nil, err
	}
	after := q.Get("after")
	page := groupPage{Groups: orEmpty(slices.DeleteFunc(groups, func(g ConsumerGroup) bool { return g.Name <= after }))}
	if len(page.Groups) > limit {
		page.Groups = page.Groups[:limit]
		page.Next = page.Groups[limit-1].Name
	}
	return page, nil
}
