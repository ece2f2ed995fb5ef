package gateway

import (
	"context"
	"testing"
)

func TestRequestThatCannotAskTheBackendIsAnsweredAsBusy(t *testing.T) {
	t.Parallel()
	for name, block := range map[string]func(*askers){
		"stopped": (*askers).Stop,
		"full":    func(a *askers) { a.running = maxAsks },
	} {
		t.Run(name, func(t *testing.T) {
			f := newRedisLoop(t)
			block(&f.g.askers)
			c := f.dialSpeaking(&readFunc{read: func(_ Session, in []byte, do *Step) int {
				do.Job.Ask = func(context.Context, []byte) ([]byte, func(Session)) { return []byte("asked"), nil }
				do.Job.Busy = []byte("busy")
				return len(in)
			}}, 0)
			f.sendRaw(c, "request")
			f.want(c, "busy")
		})
	}
}
