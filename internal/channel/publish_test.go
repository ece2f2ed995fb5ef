package channel_test

import (
	"slices"
	"testing"

	"gopush/internal/channel"
	"gopush/internal/message"
)

func TestOnlyAnOutageOfABackendsPushIsARefusedSignal(t *testing.T) {
	t.Parallel()
	var refused []string
	h := new(channel.Hub)
	h.SetFeatures(channel.Features{OnRefused: func(key string) { refused = append(refused, key) }})

	h.NoteFailure(&message.Push{Key: "unavailable"}, message.ErrUnavailable)
	h.NoteFailure(&message.Push{Key: "unknown"}, message.ErrUnknown)
	h.NoteFailure(&message.Push{Key: "mistake"}, message.ErrKey)
	h.NoteFailure(&message.Push{Key: "client", Meta: &message.Meta{Sender: new(message.Sender)}}, message.ErrUnavailable)
	h.NoteFailure(&message.Push{Key: "node", ByNode: true}, message.ErrUnavailable)
	if want := []string{"unavailable", "unknown"}; !slices.Equal(refused, want) {
		t.Errorf("the refused signals are %q, want %q", refused, want)
	}
}
