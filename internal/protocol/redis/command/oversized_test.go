package command_test

import (
	"bytes"
	"slices"
	"strconv"
	"testing"

	"gopush/internal/message"
)

func TestOversizedRepliesFailInsteadOfTruncating(t *testing.T) {
	t.Parallel()
	f := newFakeNode()
	for i := range 10_001 {
		f.keys.subscribers[strconv.Itoa(i)] = 1
	}
	for _, key := range []string{"a", "b"} {
		f.keys.stored[key] = []message.Message{{Key: key, ID: 4, Payload: bytes.Repeat([]byte("x"), 1000)}}
	}
	f.admin(t).wantReplies(
		row{"PUBSUB CHANNELS", "-ERR more than 10000 channels match, ask for fewer with a pattern"},
		row{"XREAD STREAMS a b + +", "-ERR the reply has more than 1000 bytes, ask for the last messages of fewer streams"},
	)
	me, clients := setUpClients(t)
	clients.all = slices.Repeat(clients.all[:1], 10_001)
	me.wantReplies(row{"CLIENT LIST", "-ERR more than 10000 clients match, ask for fewer with TYPE or ID, or use gopush connections"})
}
