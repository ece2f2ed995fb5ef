package web

import (
	"context"
	"net/http"
	"slices"
	"time"
)

// Directory is what operators see of keys, over all nodes.
type Directory interface {
	Find(ctx context.Context, q KeyQuery) (KeyPage, error)
	// Groups returns all consumer groups of a key, by name.
	Groups(ctx context.Context, key string) ([]ConsumerGroup, error)
}

// KeyQuery says which keys to list.
type KeyQuery struct {
	Prefix  string
	Busiest bool   // those with the most pushes first, of about 2,000 on each node that were pushed to lately; else all, by name
	Idle    bool   // with Busiest: all other keys follow, by name
	Limit   int    // a page may have a few more, or fewer: it is the last one if it has no Next
	After   string // "": from the beginning
}

// KeyPage answers GET /v1/keys.
type KeyPage struct {
	Keys    []KeyRow `json:"keys"`
	Next    string   `json:"next,omitempty"` // "": there are no more
	Missing []string `json:"missing"`
}

// KeyRow is a key of a list.
type KeyRow struct {
	Key         string  `json:"key"`
	Subscribers int     `json:"subscribers"`
	Stored      int     `json:"stored"`
	Pushes      float64 `json:"pushes"` // a second, lately; 0: few
	Last        string  `json:"last,omitempty"`
}

// groupPage answers GET /v1/keys/{key}/groups.
type groupPage struct {
	Groups []ConsumerGroup `json:"groups"`
	Next   string          `json:"next,omitempty"`
}

// ConsumerGroup is one of a key.
type ConsumerGroup struct {
	Name      string    `json:"name"`
	ReadUpTo  string    `json:"read_up_to,omitempty"`
	Waiting   int       `json:"waiting"` // messages that it has not read; -1: not known
	Pending   int       `json:"pending"` // that it has read and not acknowledged
	Consumers int       `json:"consumers"`
	Seen      time.Time `json:"seen,omitzero"` // when a consumer last asked for messages; absent: never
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
