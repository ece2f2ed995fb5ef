package cluster

import (
	"slices"
	"testing"
	"time"

	"gopush/internal/message"
)

func TestOnlyIdempotentPushesAreRepeated(t *testing.T) {
	t.Parallel()
	once := []byte("once")
	p := &ownerBatch{pushes: []message.Push{
		{Key: "a", Expire: time.Hour, IdemKey: once},
		{Key: "b", IdemKey: once},
		{Key: "c", Expire: time.Hour},
		{Key: "c", Expire: time.Hour, IdemKey: once},
		{Key: "d", Expire: time.Hour, IdemKey: once},
	}}
	if got, want := p.repeatable(errLost).indexes, []int{0, 4}; !slices.Equal(got, want) {
		t.Errorf("the pushes %v are repeated, want %v", got, want)
	}
}
