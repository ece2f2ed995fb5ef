package gateway

import (
	"testing"

	"gopush/internal/message"
	"gopush/internal/namespace"
)

// plainCounter is a namespace.Counter for a single goroutine.
type plainCounter struct{ value float64 }

func (c *plainCounter) Inc()          { c.value++ }
func (c *plainCounter) Add(n float64) { c.value += n }

func TestDropDuringCatchUpCountsForItsNamespace(t *testing.T) {
	t.Parallel()
	l, c, r := newPausedCatchUp(t)
	var drops plainCounter
	limits := *l.g.limits.Load()
	limits.Namespaces = namespace.New(namespace.Defaults{}, namespace.Namespace{Prefix: "o"})
	limits.Namespaces.AttachCounters(map[string]*namespace.Counters{"o": {Drops: &drops}})
	l.g.SetLimits(limits)

	for id := range int64(maxBufferedMessages + 3) {
		l.catchUp.Buffer(l, c, r, []*message.Message{{Key: "o", ID: 100 + id}})
	}
	if drops.value != 3 {
		t.Errorf("the namespace has counted %v drops, want 3", drops.value)
	}
}
