package message_test

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"testing"
	"time"

	"gopush/internal/message"
)

func TestCallerLeavesWithItsRequest(t *testing.T) {
	t.Parallel()
	waiting := t.Context()
	ended, cancel := context.WithCancel(waiting)
	cancel()
	for _, c := range []struct {
		name    string
		ctx     context.Context
		hasLeft bool
	}{
		{"waiting", waiting, false},
		{"ended", ended, true},
		{"detached and waiting", message.WithoutCancel(waiting), false},
		{"detached and ended", message.WithoutCancel(ended), true},
		{"not willing to wait", message.WithoutWaiting(waiting), true},
	} {
		if got := message.CallerOf(c.ctx).HasLeft(); got != c.hasLeft {
			t.Errorf("%s: HasLeft() = %t, want %t", c.name, got, c.hasLeft)
		}
	}
}

func TestClientsSeeNoDetailsOfFailures(t *testing.T) {
	t.Parallel()
	for _, kind := range []error{message.ErrUnreachable, message.ErrUnavailable, message.ErrUnknown, context.DeadlineExceeded} {
		err := fmt.Errorf("%w: password of db.internal", kind)
		if got := message.WithoutDetails(err); got != kind {
			t.Errorf("WithoutDetails(%v) = %v, want %v", err, got, kind)
		}
	}
	for _, err := range []error{message.Exhausted("too many keys"), fmt.Errorf("%w: 9 bytes", message.ErrTooLarge)} {
		if got := message.WithoutDetails(err); got != err {
			t.Errorf("WithoutDetails(%v) = %v, want it unchanged", err, got)
		}
	}
}

func TestOnlyRefusalsArePermanent(t *testing.T) {
	t.Parallel()
	for kind, want := range map[error]bool{
		message.ErrKey: true, message.ErrTooLarge: true, message.ErrWakeAfter: true, message.ErrStream: true,
		message.ErrVersion: true, message.ErrSchedule: true, message.ErrUnavailable: false, message.ErrUnknown: false,
	} {
		if got := message.IsPermanent(errors.Join(kind)); got != want {
			t.Errorf("IsPermanent(%v) = %t, want %t", kind, got, want)
		}
	}
}

func TestLargeRequestsAreBulkWork(t *testing.T) {
	t.Parallel()
	stated := slices.Repeat([]message.Push{{Priority: message.High}}, 500)
	for count, want := range map[int]message.Priority{
		63: message.Normal, 64: message.SmallBulk, 499: message.SmallBulk, 500: message.Low,
	} {
		request := append(make([]message.Push, count), stated...)
		if got := message.DefaultPriority(request); got != want {
			t.Errorf("DefaultPriority() of %d pushes that state none = %d, want %d", count, got, want)
		}
	}
}

func TestBackendsSeeTwoPriorities(t *testing.T) {
	t.Parallel()
	for p, want := range map[message.Priority]string{
		message.High: "high", message.Normal: "", message.SmallBulk: "low", message.Low: "low",
	} {
		if got := p.Name(); got != want {
			t.Errorf("Name() of %d = %q, want %q", p, got, want)
		}
	}
}

func TestInventedIdempotencyKeysAreKeptBriefly(t *testing.T) {
	t.Parallel()
	for _, c := range []struct {
		key         string
		usual, want time.Duration
	}{
		{"order-7", time.Hour, time.Hour},
		{"gopush-auto-7", time.Hour, message.BriefIdemWindow},
		{"gopush-auto-7", time.Minute, time.Minute},
	} {
		if got := message.IdemWindow([]byte(c.key), c.usual); got != c.want {
			t.Errorf("IdemWindow(%q, %v) = %v, want %v", c.key, c.usual, got, c.want)
		}
	}
}

func TestBatchOfStreamMayExceedOnlyALimitOfAtLeastTheDefault(t *testing.T) {
	t.Parallel()
	for limit, want := range map[int]int{1<<20 - 1: 1<<20 - 1, 1 << 20: 3 << 20, 4 << 20: 4 << 20} {
		if got := message.MaxStreamBatchBytes(limit); got != want {
			t.Errorf("MaxStreamBatchBytes(%d) = %d, want %d", limit, got, want)
		}
	}
}
