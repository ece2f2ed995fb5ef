package postgres

import (
	"slices"
	"sync"
	"time"
)

// After a failover, a node tells the new server which commits it must have. If one is missing, the
// server records a loss. The node names its commits in two ways:
//
//   - By term and number. A term is a period in which one server process holds the data. A sequence
//     numbers the commits.
//   - By transaction ID (xid). A number reaches the WAL before its commit does, so only the ID shows
//     that the transaction has committed on the new server.
//
// The xid alone is not enough either. An empty transaction has none, a server cannot always tell
// its status, and the new server may give the xid of a lost transaction to another one. The number
// is compared with the last one that survived its term, which later commits do not change.
//
// A switchover is a planned failover: the primary is shut down, and a standby is promoted. An
// asynchronous standby cannot know whether it got everything, so it assumes a loss unless all nodes
// confirm the opposite. A node may confirm only if it has used the primary until its end:
//
//	last commit ──────────> "the server is down" ──────────> the node reaches the new server
//	├──── maxBlindTime ────┤
//	├───────────────────── maxSwitchoverTime ──────────────┤

// maxBlindTime limits the time between a node's last commit and the report that the server is down.
// Within this limit, the node knows that it used the server until the shutdown, and may confirm
// that a switchover lost nothing. After a longer time, the node may have been frozen or cut off,
// while other nodes, unknown to the standby, kept writing.
const maxBlindTime = 3 * probeInterval

// maxSwitchoverTime is how long after its last commit a node may confirm that a switchover lost
// nothing. The time is limited because a server that was reported to be down may come back, and
// accept writes from other nodes that never reach its standby.
const maxSwitchoverTime = time.Minute

// A commit describes a durable write that the server has acknowledged to this node.
type commit struct {
	term     string // empty if there is no such write
	number   int64  // the result of number_commit_v1
	xid      int64  // the ID of the transaction, or 0 if it was empty
	timeAsID int64  // the time of the commit, converted to a message ID

	sent, acknowledged time.Time // by the monotonic clock
}

// A witness remembers this node's latest commits, so that the node can check whether a new server
// has them after a failover. It is safe for concurrent use.
type witness struct {
	mu     sync.Mutex
	latest commit // has the highest number
	// recent holds the commits that may be this node's last one in the WAL. A transaction gets its
	// number before it commits, so concurrent commits can reach the WAL in another order than that
	// of their numbers. Only a commit that was acknowledged before another was sent is surely
	// earlier.
	recent  []commit
	outage  time.Time // the first report of an outage after the latest commit, or zero
	idLimit int64     // the highest ID limit that this node has written
	node    string    // the ID under which other nodes expect this node's confirmation

	slack time.Duration // extends maxBlindTime and maxSwitchoverTime in tests
}

// A testimony is a snapshot of a witness. It is passed to the SQL function enter_term_v3, which
// decides whether data was lost.
type testimony struct {
	node      string  // see witness.node
	term      string  // of the latest commit
	number    int64   // of the latest commit
	highestID int64   // an upper bound for the IDs that this node has assigned; a loss must cover it
	xids      []int64 // the transactions of witness.recent
	sawEnd    bool    // see witness.sawEnd
}

func (w *witness) testify() testimony {
	w.mu.Lock()
	defer w.mu.Unlock()
	t := testimony{
		node:      w.node,
		term:      w.latest.term,
		number:    w.latest.number,
		highestID: max(w.latest.timeAsID, w.idLimit),
		sawEnd:    w.sawEnd(),
	}
	for _, c := range w.recent {
		if c.xid != 0 {
			t.xids = append(t.xids, c.xid)
		}
	}
	return t
}

// sawEnd reports whether this node has used the server until its shutdown, and may therefore confirm
// a switchover. The caller must hold w.mu.
func (w *witness) sawEnd() bool {
	if w.outage.IsZero() {
		return false
	}
	lastUse := w.latest.sent
	noticedPromptly := w.outage.Sub(lastUse) <= maxBlindTime+w.slack
	isRecent := time.Since(lastUse) <= maxSwitchoverTime+w.slack
	return noticedPromptly && isRecent
}

// noteCommit records c, unless its term has ended meanwhile. It calls currentTerm with w.mu held.
func (w *witness) noteCommit(c commit, currentTerm func() *term) {
	w.mu.Lock()
	defer w.mu.Unlock()
	if c.term != currentTerm().id {
		return
	}
	if c.term != w.latest.term || c.number > w.latest.number {
		w.latest = c
	}

	precedesInWAL := func(old commit) bool { return old.term != c.term || old.acknowledged.Before(c.sent) }
	w.recent = slices.DeleteFunc(w.recent, precedesInWAL)
	w.recent = append(w.recent, c)

	if c.sent.After(w.outage) {
		w.outage = time.Time{} // The server has come back.
	}
}

// forgetCommits is called once a loss is recorded, so that the node does not report it again.
func (w *witness) forgetCommits() {
	w.mu.Lock()
	defer w.mu.Unlock()
	w.latest, w.recent = commit{}, nil
}

// noteOutage implements pg.Config.OnOutage.
func (w *witness) noteOutage() {
	w.mu.Lock()
	defer w.mu.Unlock()
	if w.outage.IsZero() {
		w.outage = time.Now()
	}
}

// noteIDLimit records that this node may assign message IDs up to limit.
func (w *witness) noteIDLimit(limit int64) {
	w.mu.Lock()
	defer w.mu.Unlock()
	w.idLimit = max(w.idLimit, limit)
}

// noteAnnouncement records the ID under which other nodes expect this node's confirmation.
func (w *witness) noteAnnouncement(id string) {
	w.mu.Lock()
	defer w.mu.Unlock()
	w.node = id
}
