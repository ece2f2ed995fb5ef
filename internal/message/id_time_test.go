package message_test

import (
	"errors"
	"fmt"
	"math"
	"strings"
	"testing"
	"time"

	"gopush/internal/message"
)

func TestIDsFollowTheClockAndNeverRepeat(t *testing.T) {
	t.Parallel()
	const id = 17979642194297236
	now := message.IDTime(id)
	for _, c := range []struct {
		now        time.Time
		last, want int64
	}{
		{now, 0, id},
		{now.Add(message.IDTick), 0, id + 4},
		{now, id - 1, id},
		{now, id, id + 4},
		{now, id + 7, id + 8},
	} {
		if got := message.NextID(c.now, c.last); got != c.want {
			t.Errorf("NextID(%v, %d) = %d, want %d", c.now, c.last, got, c.want)
		}
	}
}

func TestStoredIDRoundsUpWithoutOverflow(t *testing.T) {
	t.Parallel()
	for id, want := range map[int64]int64{0: 0, 4: 4, 5: 8, 7: 8, math.MaxInt64: math.MaxInt64} {
		if got := message.StoredID(id); got != want {
			t.Errorf("StoredID(%d) = %d, want %d", id, got, want)
		}
	}
}

func TestUnixTimesAreNotTakenForIDs(t *testing.T) {
	t.Parallel()
	const assigned = 17979642194297236
	for unit, times := range map[string]message.IDRange{
		"in seconds":      {First: 1e9, Last: 1e10 - 1},
		"in milliseconds": {First: 1e12, Last: 4e12 - 1},
		"in microseconds": {First: 1e15, Last: 4e15 - 1},
		"in nanoseconds":  {First: 1e18, Last: 4e18 - 1},
	} {
		for _, n := range []int64{times.First, times.Last} {
			err := message.CheckNotTime(n, assigned)
			if !errors.Is(err, message.ErrNotIssued) || !strings.Contains(err.Error(), unit) {
				t.Errorf("CheckNotTime(%d) = %v, want a time %s", n, err, unit)
			}
			if err := message.CheckNotTime(n, 4); err != nil {
				t.Errorf("CheckNotTime(%d) in a key with chosen IDs = %v, want nil", n, err)
			}
		}
		for _, n := range []int64{times.First - 1, times.Last + 1} {
			if err := message.CheckNotTime(n, assigned); err != nil {
				t.Errorf("CheckNotTime(%d) = %v, want nil", n, err)
			}
		}
	}
}

func TestRedisPositionIsAnIDOnlyInTheRangeOfIDs(t *testing.T) {
	t.Parallel()
	for n, want := range map[uint64]int64{
		1e16 - 1:          0,
		1e16:              1e16,
		18014398509481990: 18014398509481992, // as JavaScript prints that ID
		18014398509481991: 18014398509481991,
		40000000000000010: 40000000000000010,
		math.MaxInt64:     math.MaxInt64,
		math.MaxInt64 + 1: 0,
	} {
		if got, ok := message.IDFromNumber(n); got != want || ok != (want != 0) {
			t.Errorf("IDFromNumber(%d) = %d, %t, want %d", n, got, ok, want)
		}
	}
}

func TestBadIDsAreRefusedWithTheCause(t *testing.T) {
	t.Parallel()
	for text, want := range map[string]string{
		"": "is no ID", "1-": "is no ID", "x": "is no ID", "1-10000": "out of range",
		"9223372036854775808": "is above", "1797964219": "in seconds",
	} {
		if _, err := message.ParseID(text); !strings.Contains(fmt.Sprint(err), want) {
			t.Errorf("ParseID(%q) = %v, want %q", text, err, want)
		}
	}
}

func TestNameOfTemporaryDeviceGivesItsCreation(t *testing.T) {
	t.Parallel()
	created, ok := message.CreationOfDevice("1797964219429-tab")
	if want := time.UnixMilli(1797964219429); !ok || !created.Equal(want) {
		t.Errorf("CreationOfDevice() = %v, %t, want %v", created, ok, want)
	}
	for _, name := range []string{"1797964219429", "179796421942-tab", "179796421942x-tab"} {
		if created, ok := message.CreationOfDevice(name); ok {
			t.Errorf("CreationOfDevice(%q) = %v, want no time", name, created)
		}
	}
}
