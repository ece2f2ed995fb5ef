package transfer_test

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"strings"
	"testing"

	"gopush/internal/message"
	"gopush/internal/store"
	"gopush/internal/store/transfer"
)

var errRefused = errors.New("the store refuses")

// fakeStore is a source and a target that holds only keys and their messages.
type fakeStore struct {
	status    store.Status
	parts     []store.KeyPart
	importErr error
}

func (s *fakeStore) Status(context.Context) (store.Status, error) { return s.status, nil }
func (s *fakeStore) Close() error                                 { return nil }

func (s *fakeStore) Export(_ context.Context, b *store.Batcher) error {
	for _, part := range s.parts {
		if !part.IsContinued {
			if err := b.AddKey(part.Key, part.Info, nil, nil); err != nil {
				return err
			}
		}
		for _, m := range part.Messages {
			if err := b.AddMessage(m); err != nil {
				return err
			}
		}
	}
	return nil
}

func (s *fakeStore) PutMark(_ context.Context, mark store.Item) error {
	s.status.Mark = &mark
	return nil
}

func (s *fakeStore) DeleteMark(context.Context, store.Item) error {
	s.status.Mark = nil
	return nil
}

func (s *fakeStore) Clear(context.Context) error {
	s.parts = nil
	return nil
}

func (s *fakeStore) Import(_ context.Context, b *store.Batch) error {
	s.parts = append(s.parts, b.Keys...)
	return s.importErr
}

func (s *fakeStore) SetBounds(_ context.Context, b store.Bounds) error {
	s.status.Bounds = b
	return nil
}

// batchBytes is the size of a payload that fills a batch.
const batchBytes = 2 << 20

// keyWith returns a key with n messages of the given size.
func keyWith(key string, n, size int) store.KeyPart {
	part, payload := store.KeyPart{Key: key, Info: store.Info{Exists: true}}, make([]byte, size)
	for i := range n {
		part.Messages = append(part.Messages, message.Message{ID: int64(i + 1), Payload: payload, Expires: message.Never})
	}
	return part
}

// newStores returns a source with one key, and an empty target.
func newStores() (from, to *fakeStore) {
	status := store.Status{Identity: "source", Bounds: store.Bounds{Since: 4, IDLimit: 8}}
	return &fakeStore{status: status, parts: []store.KeyPart{keyWith("k", 2, 1)}}, new(fakeStore)
}

func TestCopyRefusesStoresBeforeItWrites(t *testing.T) {
	t.Parallel()
	holdCopy := func(from, to *fakeStore) { to.parts, to.status.Bounds = slices.Clone(from.parts), from.status.Bounds }
	for _, row := range []struct {
		name    string
		prepare func(from, to *fakeStore)
		want    string
	}{
		{"one store", func(_, to *fakeStore) { to.status.Identity = "source" }, "the same store"},
		{"a node on the target", func(_, to *fakeStore) { to.status.Nodes = []string{"n1"} }, "the target is in use by n1"},
		{"an unfinished source", func(from, _ *fakeStore) { from.status.Mark = new(store.Item) }, "unfinished copy"},
		{"a node on an unfinished source", func(from, _ *fakeStore) {
			from.status.Mark, from.status.Nodes = new(store.Item), []string{"n1"}
		}, "the source is in use by n1"},
		{"a copy with other messages", func(from, to *fakeStore) { holdCopy(from, to); to.parts[0] = keyWith("k", 1, 1) }, "other data"},
		{"a copy that has had a loss", func(from, to *fakeStore) { holdCopy(from, to); to.status.Since++ }, "other data"},
		{"a source that has run since", func(from, to *fakeStore) { holdCopy(from, to); from.status.IDLimit++ }, "other data"},
	} {
		from, to := newStores()
		row.prepare(from, to)
		to.importErr = errRefused

		if _, err := transfer.Copy(t.Context(), from, to, transfer.Config{}); !strings.Contains(fmt.Sprint(err), row.want) {
			t.Errorf("%s: Copy() = %v, want %q", row.name, err, row.want)
		}
		if to.status.Mark != nil {
			t.Errorf("%s: the target is marked as unfinished", row.name)
		}
	}
}

func TestCopyFailsIfAStoreChangesMeanwhile(t *testing.T) {
	t.Parallel()
	for _, row := range []struct {
		name   string
		change func(from, to *fakeStore)
		want   string
	}{
		{"a node has used the source", func(from, _ *fakeStore) { from.status.IDLimit++ }, "the source has changed"},
		{"a node has used the target", func(_, to *fakeStore) { to.status.IDLimit++ }, "the target has changed"},
		{"the mark is lost", func(_, to *fakeStore) { to.status.Mark = nil }, "the target has lost data"},
		{"another copy has begun", func(_, to *fakeStore) { to.status.Mark.Version++ }, "another gopush copy-store"},
		{"a node has started without the mark", func(_, to *fakeStore) { to.status.Mark, to.status.Nodes = nil, []string{"n1"} }, "in use by n1"},
		{"a message is lost", func(_, to *fakeStore) { to.parts[0] = keyWith("k", 1, 1) }, "it has 1 messages instead of 2"},
		{"the record of a key differs", func(_, to *fakeStore) { to.parts[0].Info.Added++ }, "in the contents of its keys"},
		{"the messages differ", func(_, to *fakeStore) { to.parts[0] = keyWith("k", 2, 5) }, "in the contents of its messages"},
	} {
		from, to := newStores()
		_, err := transfer.Copy(t.Context(), from, to, transfer.Config{Progress: func(phase transfer.Phase, counts transfer.Counts) {
			if phase == transfer.Comparing && counts == (transfer.Counts{}) {
				row.change(from, to)
			}
		}})
		if !strings.Contains(fmt.Sprint(err), row.want) {
			t.Errorf("%s: Copy() = %v, want %q", row.name, err, row.want)
		}
	}
}

func TestCopyReplacesAnInterruptedOneUnderANewMark(t *testing.T) {
	t.Parallel()
	from, to := newStores()
	to.status.Mark, to.parts = &store.Item{Version: 3}, []store.KeyPart{keyWith("former", 1, 1)}

	var version int64
	_, err := transfer.Copy(t.Context(), from, to, transfer.Config{Progress: func(transfer.Phase, transfer.Counts) { version = to.status.Mark.Version }})
	check(t, err)
	if version != 4 {
		t.Errorf("the mark had the version %d, want 4", version)
	}
	if len(to.parts) != 1 || to.parts[0].Key != "k" {
		t.Errorf("the target has %+v, want only the key k", to.parts)
	}
}

func TestRepeatedCopyConfirmsTheFirstOne(t *testing.T) {
	t.Parallel()
	from, to := newStores()
	_, err := transfer.Copy(t.Context(), from, to, transfer.Config{})
	check(t, err)

	if result, err := transfer.Copy(t.Context(), from, to, transfer.Config{}); err != nil || !result.WasComplete {
		t.Errorf("Copy() = %+v, %v, want a copy that was complete", result, err)
	}
}

func TestCopyStopsAtTheFirstRefusedBatchAndReportsTheRefusal(t *testing.T) {
	t.Parallel()
	from, to := newStores()
	from.parts, to.importErr = []store.KeyPart{keyWith("k", 8, batchBytes)}, errRefused

	if _, err := transfer.Copy(t.Context(), from, to, transfer.Config{}); !errors.Is(err, errRefused) {
		t.Errorf("Copy() = %v, want %v", err, errRefused)
	}
	if len(to.parts) != 1 {
		t.Errorf("the target got %d batches, want 1", len(to.parts))
	}
}

func TestCopyEndsWithItsContext(t *testing.T) {
	t.Parallel()
	ctx, cancel := context.WithCancel(t.Context())
	cancel()
	from, to := newStores()
	if _, err := transfer.Copy(ctx, from, to, transfer.Config{}); !errors.Is(err, context.Canceled) {
		t.Errorf("Copy() = %v, want %v", err, context.Canceled)
	}
}

func TestCopyCountsEachKeyOverItsLimitOnce(t *testing.T) {
	t.Parallel()
	limits := map[string]int{"full": 2, "over": 2, "in four batches": 2, "stream": 2}
	stream := keyWith("stream", 3, 1)
	stream.Info.IsStream = true
	from, to := newStores()
	from.parts = []store.KeyPart{keyWith("full", 2, 1), keyWith("over", 3, 1), keyWith("in four batches", 4, batchBytes), keyWith("unlimited", 3, 1), stream}

	result, err := transfer.Copy(t.Context(), from, to, transfer.Config{Limit: func(key string) int { return limits[key] }})
	check(t, err)
	if got := result.Counts[transfer.Keys]; got != 5 {
		t.Errorf("the result counts %d keys, want 5", got)
	}
	if result.OverLimit != 2 {
		t.Errorf("OverLimit = %d, want 2", result.OverLimit)
	}
}

type unreadableItems struct{ store.Items }

func (unreadableItems) GetItems(context.Context, string, []string) ([]*store.Item, error) {
	return nil, errRefused
}

func TestUnreadableStoreDoesNotCountAsFinished(t *testing.T) {
	t.Parallel()
	if err := transfer.CheckFinished(t.Context(), unreadableItems{}); !errors.Is(err, errRefused) {
		t.Errorf("CheckFinished() = %v, want %v", err, errRefused)
	}
}
