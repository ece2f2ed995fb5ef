package web

import (
	"strconv"
)

// These paths let operators inspect all nodes. The read right is enough for them, because their
// responses contain no payloads.
const (
	connectionsPath      = "/v1/connections"
	connectionsOfKeyPath = "/v1/keys/{key}/connections"
	statusPath           = "/v1/status"
	statsPath            = "/v1/stats"
	liveStatsPath        = "/v1/stats/live"
	keysPath             = "/v1/keys"
	groupsPath           = "/v1/keys/{key}/groups"
	whyPath              = "/v1/why"
	auditPath            = "/v1/audit"
)

// handleOperators adds the operator paths whose data source is configured.
func (l *listener) handleOperators() {
	if l.cfg.Connections != nil {
		l.handleConnections()
	}
	if l.cfg.Health != nil {
		l.handleHealth()
	}
	if l.cfg.Directory != nil {
		l.handleKeys()
	}
	if l.cfg.Explainer != nil {
		l.handleWhy()
	}
	if l.cfg.Audit != nil {
		l.handleAudit()
	}
}

const (
	usualPage = 100
	maxPage   = 1000
)

// pageLimit parses the parameter limit, the maximum number of rows in a page.
func pageLimit(s string) (int, error) {
	if s == "" {
		return usualPage, nil
	}
	n, err := strconv.Atoi(s)
	if err != nil || n < 1 || n > maxPage {
		return 0, errParameter("limit is a number from 1 to %d", maxPage)
	}
	return n, nil
}

// orEmpty returns a non-nil copy of list, so that an empty list is encoded as [] rather than null.
func orEmpty[T any](list []T) []T { return append([]T{}, list...) }
