package sleep

import (
	"sync"
	"time"
)

// freezeTime is how long the process must not have run to count as frozen.
const freezeTime = time.Second

// A FreezeWatch notices if the process does not run for a second or more, for example because its
// virtual machine is paused. A timeout that expires during a freeze says nothing about the server
// that was asked. The methods are safe for concurrent use.
type FreezeWatch struct {
	mu        sync.Mutex
	timer     *time.Timer // nil after Stop
	lastRun   time.Time
	wasFrozen bool
}

// WatchFreeze starts a FreezeWatch. The caller must call Stop.
func WatchFreeze() *FreezeWatch {
	w := &FreezeWatch{lastRun: time.Now()}
	w.mu.Lock()
	defer w.mu.Unlock()
	w.timer = time.AfterFunc(freezeTime/10, func() { w.WasFrozen() })
	return w
}

// WasFrozen reports whether the process was frozen at any time since the watch started.
func (w *FreezeWatch) WasFrozen() bool {
	w.mu.Lock()
	defer w.mu.Unlock()
	if w.timer != nil {
		now := time.Now()
		w.wasFrozen = w.wasFrozen || now.Sub(w.lastRun) >= freezeTime
		w.lastRun = now
		w.timer.Reset(freezeTime / 10)
	}
	return w.wasFrozen
}

// Stop ends the watch. It must be called only once.
func (w *FreezeWatch) Stop() {
	w.mu.Lock()
	defer w.mu.Unlock()
	w.timer.Stop()
	w.timer = nil
}
