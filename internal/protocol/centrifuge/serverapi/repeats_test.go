package serverapi

import (
	"context"
	"errors"
	"testing"

	"gopush/internal/message"
	"gopush/internal/store"
	"gopush/internal/store/memory"
)

// fixedResult is a Keys whose pushes all have the same result.
type fixedResult struct {
	Keys
	result message.Result
}

func (k fixedResult) Publish(context.Context, []message.Push) []message.Result {
	return []message.Result{k.result}
}

func TestRetryOfAFailedPublicationIsNoRepeat(t *testing.T) {
	t.Parallel()
	f := &repeatFilter{items: memory.New(memory.Config{})}
	for _, want := range []message.Result{{Err: message.ErrUnavailable}, {ID: 4, Stored: true}} {
		id, err := f.publishOnce(t.Context(), fixedResult{result: want}, &publishParams{Version: 1}, message.Push{Key: "k"})
		if id != want.ID || !errors.Is(err, want.Err) {
			t.Errorf("got %d, %v, want %d, %v", id, err, want.ID, want.Err)
		}
	}
}

func TestUnreadableVersionDropsNoPublication(t *testing.T) {
	t.Parallel()
	if _, isRepeat := findRepeat(&store.Item{Value: []byte(`{"version":9,"epoch":7}`)}, &publishParams{Version: 1}); isRepeat {
		t.Error("the publication counts as a repeat")
	}
}

func TestWhichPublicationsAreRepeats(t *testing.T) {
	t.Parallel()
	f := &repeatFilter{items: memory.New(memory.Config{})}
	for i, tt := range []struct {
		params   publishParams
		isRepeat bool
	}{
		{publishParams{IdempotencyKey: "a"}, false},
		{publishParams{IdempotencyKey: "b"}, false},
		{publishParams{IdempotencyKey: "a"}, true},
		{publishParams{Version: 5, VersionEpoch: "e"}, false},
		{publishParams{Version: 4}, true},
		{publishParams{Version: 4, VersionEpoch: "f"}, false},
	} {
		result := message.Result{ID: int64(i + 1), Stored: true}
		id, err := f.publishOnce(t.Context(), fixedResult{result: result}, &tt.params, message.Push{Key: "k"})
		if isRepeat := id != result.ID; err != nil || isRepeat != tt.isRepeat {
			t.Errorf("publication %d is a repeat: %t, %v; want %t", i, isRepeat, err, tt.isRepeat)
		}
	}
	if n := len(f.locks.locks); n > 0 {
		t.Errorf("%d locks remain, want none", n)
	}
}

func TestFailedPushHasNoOffset(t *testing.T) {
	t.Parallel()
	if got := storedID(message.Result{ID: 4, Stored: true, Err: message.ErrUnknown}); got != 0 {
		t.Errorf("got the offset %d, want none", got)
	}
}
