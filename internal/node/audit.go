package node

import (
	"context"
	"errors"
	"slices"

	"gopush/internal/auditlog"
	"gopush/internal/cluster"
	"gopush/internal/web"
)

// audit queries the audit logs of all nodes. Each node keeps its own log in Node.journal.
type audit struct {
	list cluster.Question[auditQuery, auditlog.Entry]
}

// auditQuery holds the arguments of auditlog.Journal.Find for a request to a node.
type auditQuery struct {
	Key   string `json:"key,omitempty"`
	After string `json:"after,omitempty"`
	Limit int    `json:"limit"`
}

// audit returns the node's implementation of web.Audit. Call it before the cluster runs.
func (n *Node) audit() *audit {
	return &audit{cluster.NewQuestion(n.cluster, nodeName(n.cfg.Load()), "audit", func(_ context.Context, q auditQuery) ([]auditlog.Entry, error) {
		return n.journal.Find(q.Key, q.After, q.Limit)
	})}
}

// openJournal opens the audit log in the data directory. With the memory store, the audit log is
// kept in memory, too.
func (n *Node) openJournal() {
	cfg := n.cfg.Load()
	dir := cfg.Data
	if cfg.Store == "memory" {
		dir = ""
	}
	if err := n.journal.Open(dir, nodeName(cfg)); err != nil {
		n.log.Warn("the audit log could not be read", "err", err)
	}
}

// record adds an administrator's action to the audit log.
func (n *Node) record(a auditlog.Action) {
	if err := n.journal.Add(a); err != nil {
		n.log.Warn("the audit log could not be written: it is kept in memory until the node stops", "err", err)
	}
}

// Find implements web.Audit.
func (a *audit) Find(ctx context.Context, key, after string, limit int) (page web.AuditPage, err error) {
	page.Entries, page.Missing, err = a.find(ctx, auditQuery{Key: key, After: after, Limit: limit + 1})
	if errors.Is(err, auditlog.ErrID) {
		err = web.ErrAfter
	}
	if len(page.Entries) > limit {
		page.Entries = page.Entries[:limit]
		page.Next = page.Entries[limit-1].ID
	}
	return page, err
}

// deletionsKept is the number of audit log entries of a key that are searched for deletions and
// disconnects.
const deletionsKept = 1000

// deletions returns the audit log entries about deleted messages of key, newest first, and the
// names of the nodes that did not answer. An entry that lists message IDs deleted only those
// messages.
func (a *audit) deletions(ctx context.Context, key string) (found []auditlog.Entry, missing []string, err error) {
	found, missing, err = a.find(ctx, auditQuery{Key: key, Limit: deletionsKept})
	deleting := []string{"delete messages", "del", "unlink", "xdel", "xtrim"}
	return slices.DeleteFunc(found, func(e auditlog.Entry) bool { return !slices.Contains(deleting, e.Action) }), missing, err
}

// find returns the entries of all nodes, newest first. It removes duplicates, which occur when
// nodes share a data directory.
func (a *audit) find(ctx context.Context, q auditQuery) (found []auditlog.Entry, missing []string, err error) {
	found, missing, err = a.list.Ask(ctx, "", q)
	slices.SortFunc(found, func(a, b auditlog.Entry) int { return a.Compare(&b) })
	return slices.CompactFunc(found, func(a, b auditlog.Entry) bool { return a.ID == b.ID }), missing, err
}
