package redis

import (
	"errors"
	"slices"
	"testing"

	"gopush/internal/message"
	"gopush/internal/store"
)

// A larger call would block the other clients of Redis for too long.
func TestAppendSplitsAKeyAtTheBoundsOfACall(t *testing.T) {
	t.Parallel()
	payload := make([]byte, maxCallBytes+1)
	for _, row := range []struct {
		name          string
		entries, size int
		want          []int // the number of entries in each part
	}{
		{"many messages", maxCallMessages + 1, 1, []int{maxCallMessages, 1}},
		{"large messages", 3, maxCallBytes / 2, []int{2, 1}},
		{"messages above the bound", 2, maxCallBytes + 1, []int{1, 1}},
	} {
		entry := store.Entry{Message: message.Message{Key: "k", Payload: payload[:row.size]}}
		var got []int
		for _, p := range splitIntoParts(slices.Repeat([]store.Entry{entry}, row.entries)) {
			got = append(got, len(p.entries))
		}
		if !slices.Equal(got, row.want) {
			t.Errorf("%s: the parts have %v entries, want %v", row.name, got, row.want)
		}
	}
}

func TestKeysShareACallOnlyUpToItsBytes(t *testing.T) {
	t.Parallel()
	half := part{entries: []int{0}, bytes: maxCallBytes / 2}
	huge := part{entries: []int{0}, bytes: maxCallBytes + 1}
	if got := countFittingParts([]part{huge, half}); got != 1 {
		t.Errorf("a call takes %d parts if the first exceeds its size, want 1", got)
	}
	if got := countFittingParts([]part{half, half, half}); got != 2 {
		t.Errorf("a call takes %d parts of half its size, want 2", got)
	}
}

func TestOnlyARefusalLetsLaterEntriesLookForDuplicates(t *testing.T) {
	t.Parallel()
	entries := []store.Entry{{}, {IdemKey: []byte("retry")}}
	for _, row := range []struct {
		previous, want error
		stillSent      []int
	}{
		{&store.DuplicateError{ID: 4}, store.ErrOrder, []int{1}},
		{store.ErrOrder, store.ErrOrder, []int{1}},
		{message.ErrStream, store.ErrOrder, []int{1}},
		{store.ErrUnknown, store.ErrUnavailable, nil},
	} {
		p, results := part{entries: []int{0, 1}}, make([]error, len(entries))
		p.applyPreviousResult(row.previous, entries, results)

		if !errors.Is(results[0], row.want) || !errors.Is(results[1], row.want) {
			t.Errorf("after %q, the results are %q, want %q", row.previous, results, row.want)
		}
		if !slices.Equal(p.entries, row.stillSent) {
			t.Errorf("after %q, the entries %v are still sent, want %v", row.previous, p.entries, row.stillSent)
		}
	}
}
