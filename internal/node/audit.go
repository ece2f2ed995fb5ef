package node

import "gopush/internal/auditlog"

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
