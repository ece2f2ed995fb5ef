package store_test

import (
	"testing"

	"gopush/internal/message"
	"gopush/internal/store"
)

func TestGroupIsFarBehindInTheFirstHalfOfALongKey(t *testing.T) {
	t.Parallel()
	const length = 2 * store.MaxCounted
	info := store.Info{First: 1, Last: length, Added: length, Length: length}
	for _, tt := range []struct {
		last, read int64
		want       bool
	}{
		{0, -1, true},
		{1, 1, true},
		{length - 1, length - 1, false},
		{length - 1, -1, false},
	} {
		if got := info.IsFarBehind(&message.Group{Last: tt.last, Read: tt.read}); got != tt.want {
			t.Errorf("IsFarBehind(last %d, read %d) = %t, want %t", tt.last, tt.read, got, tt.want)
		}
	}
}
