package command_test

import (
	"bytes"
	"context"
	"slices"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"gopush/internal/message"
)

// syncingKeys is a store with a disk. It lists its deletions and syncs.
type syncingKeys struct {
	*fakeKeys
	calls   []string
	syncErr error
}

type deferredKey struct{}

func (k *syncingKeys) DeferSync(ctx context.Context) (context.Context, func(context.Context) error) {
	return context.WithValue(ctx, deferredKey{}, true), func(ctx context.Context) error {
		k.calls = append(k.calls, "sync")
		if ctx.Err() != nil {
			return message.ErrUnknown
		}
		return k.syncErr
	}
}

// DeleteKeys takes as long as the first key says, such as "5ms".
func (k *syncingKeys) DeleteKeys(ctx context.Context, keys []string) (int, error) {
	duration, _ := time.ParseDuration(keys[0])
	select {
	case <-time.After(duration):
	case <-ctx.Done():
		return 0, message.ErrUnavailable
	}
	k.calls = append(k.calls, keys[0])
	if ctx.Value(deferredKey{}) == nil {
		k.calls = append(k.calls, "sync")
	}
	return 1, nil
}

func TestPipelineKeepsItsOrderAndRepliesAfterOneSync(t *testing.T) {
	t.Parallel()
	const unknown, refused = "-ERR it may or may not", "-ERR nothing was done"
	for _, tt := range []struct {
		name, commands string
		syncErr        error
		calls          string
		replies        []string // their beginnings; the other commands stay in the input
	}{
		{"keys in any order", "DEL 3ms,DEL 2ms,DEL 1ms,DEL 3ms", nil, "3ms 2ms 1ms 3ms sync", []string{":1", ":1", ":1", ":1"}},
		{"a read ends it", "DEL 2ms,DEL 1ms,XLEN a,DEL 3ms", nil, "2ms 1ms sync", []string{":1", ":1"}},
		{"an invalid command", "DEL 2ms,XTRIM a b c,DEL 1ms", nil, "2ms 1ms sync", []string{":1", "-ERR syntax", ":1"}},
		{"the sync fails", "DEL 2ms,XTRIM a b c,DEL 1ms", message.ErrUnknown, "2ms 1ms sync", []string{unknown, "-ERR syntax", unknown}},
		{"slow commands", "DEL 60ms,DEL 70ms,DEL 1ms", nil, "60ms 70ms sync", []string{":1", ":1"}},
		{"a timeout", "DEL 1ms,DEL 1h,DEL 2ms", nil, "1ms sync", []string{":1", refused}},
	} {
		t.Run(tt.name, func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				node := newFakeNode()
				keys := &syncingKeys{fakeKeys: node.keys, syncErr: tt.syncErr}
				node.Keys, node.Syncs = keys, keys
				c := node.admin(t)
				commands := bytes.Split([]byte(tt.commands), []byte(","))
				p := c.server.NewPipeline(c.session, nil, bytes.Fields(commands[0]), 1)
				for _, next := range commands[1:] {
					if !p.Add(bytes.Fields(next), 1) {
						break
					}
				}

				ctx, cancel := context.WithTimeout(t.Context(), time.Second)
				defer cancel()
				replies := slices.Collect(strings.Lines(string(p.Run(ctx, nil))))
				c.session.SetPipeline(p)
				_, skipped := c.session.SkipFinished(nil)

				if calls := strings.Join(keys.calls, " "); calls != tt.calls {
					t.Errorf("the store has got %q, want %q", calls, tt.calls)
				}
				if !slices.EqualFunc(replies, tt.replies, strings.HasPrefix) || skipped != len(replies) {
					t.Errorf("%d commands are finished, with the replies %q, want %q", skipped, replies, tt.replies)
				}
			})
		})
	}
}
