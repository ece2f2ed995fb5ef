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

// hasRecentLoss reports whether the store has lost data within the last lossWarningPeriod.
func (w *lossWatch) hasRecentLoss() bool {
	created := w.store.Created()
	return created != w.createdAtStart && time.Since(message.IDTime(created)) < lossWarningPeriod
}
