package node

import (
	"time"

	"gopush/internal/message"
	"gopush/internal/store"
)

// lossWarningPeriod is how long a node reports that its store has lost data.
const lossWarningPeriod = time.Hour

// A lossWatch notices when a shared store loses data while the node runs. Its fields never change.
type lossWatch struct {
	store          store.Dated
	createdAtStart int64
}

// watchForLoss returns nil if the store cannot lose data while the node runs.
func watchForLoss(s store.Store) *lossWatch {
	if dated, ok := s.(store.Dated); ok {
		return &lossWatch{dated, dated.Created()}
	}
	return nil
}

// hasRecentLoss reports whether the store has lost data within the last lossWarningPeriod. A loss
// that the store has recorded counts even if it was found before the node had started.
func (w *lossWatch) hasRecentLoss() bool {
	created := w.store.Created()
	isLoss := created != w.createdAtStart || w.lastLoss().UpTo > 0
	return isLoss && time.Since(message.IDTime(created)) < lossWarningPeriod
}

// lastLoss returns the latest loss if the store has recorded its cause, and otherwise the zero
// value. w may be nil.
func (w *lossWatch) lastLoss() store.Loss {
	if w == nil {
		return store.Loss{}
	}
	if reporter, ok := w.store.(store.LossReporter); ok && reporter.LastLoss().UpTo >= w.store.Created() {
		return reporter.LastLoss()
	}
	return store.Loss{}
}
