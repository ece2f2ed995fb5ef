package occupancy

import (
	"context"
	"errors"
	"slices"

	"gopush/internal/feature/events"
)

// change tells the decider that a name has entered or left the list of a node. Names travel as
// bytes, because JSON would alter a string that is not UTF-8.
type change struct {
	Name      []byte
	IsPresent bool
	Time      int64 // in Unix milliseconds; 0 if it is unknown
}

// A batch of changes is full as soon as it has reached one of these limits.
const (
	batchNames = 1000
	batchBytes = 256 << 10
)

// batch collects changes for one request.
type batch struct {
	changes []change
	bytes   int
}

func (b *batch) add(c change) { b.changes, b.bytes = append(b.changes, c), b.bytes+len(c.Name) }

func (b *batch) isFull() bool { return len(b.changes) >= batchNames || b.bytes >= batchBytes }

// reportChanges sends the changes of the list to the leader. A change stays in the list until
// the leader has confirmed it.
func (t *Tracker) reportChanges(ctx context.Context) error {
	// Do not report before this node has joined the cluster. The leader asks only members, so it
	// would conclude that this node's users and keys have left.
	if !t.hasDrained.Load() && !t.cfg.isMember() {
		return nil
	}
	for {
		b := t.names.changes()
		if len(b.changes) == 0 {
			return nil
		}
		if err := t.send(ctx, b.changes); err != nil {
			t.hasFailed = true
			return err
		}
		// A report that has failed may still reach the leader, even after later ones. Its arrivals
		// would then never be followed by departures.
		if t.hasFailed {
			t.hasFailed = false
			t.holds.requestSweep()
		}
		t.names.confirm(b.changes)
		if !b.isFull() {
			return nil
		}
	}
}

func (t *Tracker) send(ctx context.Context, changes []change) error {
	// A draining node asks the leader to delay offline events, because its clients will reconnect
	// elsewhere. Store that request before reporting that the clients have left.
	if err := t.holds.write(ctx); err != nil {
		return err
	}
	ctx, cancel := context.WithTimeout(ctx, t.cfg.Timeout)
	defer cancel()
	_, err := t.report.CallLeader(ctx, events.Key, changes)
	return err
}

// question asks a node which of some users and keys it has. The decider sends it to every member of
// the cluster.
type question struct {
	Names     [][]byte // the answer says for each of them whether the nameList has it
	ReportAll bool     // the node must report all its names again

	// The node must report the names with these sorted hashes again; see census.go.
	Missing []uint64 `json:",omitempty"`
	Salt    string   `json:",omitempty"`
}

// wantsReport reports whether the node must report name again.
func (q question) wantsReport(name string) bool {
	_, isMissing := slices.BinarySearch(q.Missing, hashName(q.Salt, name))
	return q.ReportAll || isMissing
}

var errStarting = errors.New("the node has only just started")

// answer answers a question of the decider.
func (t *Tracker) answer(_ context.Context, q question) ([]bool, error) {
	// Refuse until the hold for this node's start is stored. Otherwise the decider would report the
	// clients of the previous process as departed, before they have had time to reconnect.
	if !t.holds.hasWrittenStart() {
		return nil, errStarting
	}
	if q.ReportAll || len(q.Missing) > 0 {
		t.names.markUnreported(q.wantsReport)
	}
	has := make([]bool, len(q.Names))
	for i, name := range q.Names {
		has[i] = t.names.has(string(name))
	}
	return has, nil
}
