package sleep

import (
	"context"
	"time"
)

// freezeTime is the shortest pause of the process that counts as a freeze.
const freezeTime = time.Second

// FrozenDuring calls f, and reports whether the process stopped running for a second or more during
// the call, for example because its virtual machine was paused. A timeout that expires during such
// a freeze says nothing about the server that was asked.
func FrozenDuring(f func()) bool {
	ctx, cancel := context.WithCancel(context.Background())
	wasFrozen := make(chan bool, 1)
	lastRun := time.Now()
	go func() {
		for range Ticks(ctx, freezeTime/10) {
			now := time.Now()
			if now.Sub(lastRun) >= freezeTime {
				break
			}
			lastRun = now
		}
		wasFrozen <- time.Since(lastRun) >= freezeTime
	}()
	f()
	cancel()
	return <-wasFrozen
}
