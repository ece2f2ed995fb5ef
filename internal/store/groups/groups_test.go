package groups_test

import (
	"context"
	"errors"
	"iter"
	"testing"
	"time"

	"gopush/internal/message"
	"gopush/internal/store"
	"gopush/internal/store/groups"
)

// The tests of store/memory check the results of the rules. The test here covers what they cannot,
// because the transactions of that store never fail.

// failingTx is a group with the pending entries 1 to 3, of which only 2 still has its message. It
// ignores writes, and its call number failAt fails.
type failingTx struct{ calls, failAt int }

func (tx *failingTx) call() error {
	tx.calls++
	if tx.calls == tx.failAt {
		return store.ErrUnavailable
	}
	return nil
}

func (tx *failingTx) Messages(int64, int, int) ([]message.Message, error) {
	return []message.Message{{ID: 4}}, tx.call()
}

func (tx *failingTx) Message(id int64) (*message.Message, error) {
	if err := tx.call(); err != nil || id != 2 {
		return nil, err
	}
	return &message.Message{ID: id}, nil
}

func (tx *failingTx) Pending(id int64) (message.Pending, bool, error) {
	return message.Pending{ID: id, Consumer: "c"}, true, tx.call()
}

func (tx *failingTx) ScanPending(int64) iter.Seq2[message.Pending, error] {
	return func(yield func(message.Pending, error) bool) {
		for id := int64(1); id <= 3; id++ {
			if err := tx.call(); !yield(message.Pending{ID: id, Consumer: "c"}, err) || err != nil {
				return
			}
		}
	}
}

func (tx *failingTx) CountPending() (int, error)               { return 3, tx.call() }
func (tx *failingTx) PutPending(...message.Pending) error      { return tx.call() }
func (tx *failingTx) DropPending(ids ...int64) (int, error)    { return len(ids), tx.call() }
func (tx *failingTx) Consumers() (map[string]time.Time, error) { return nil, tx.call() }
func (tx *failingTx) PutConsumer(string, time.Time) error      { return tx.call() }
func (tx *failingTx) DropConsumer(string) error                { return tx.call() }
func (tx *failingTx) Commit() error                            { return tx.call() }
func (tx *failingTx) Close()                                   {}

// A transaction is rolled back only if the rule returns an error, so no rule may swallow one.
func TestRulesReturnEveryStorageError(t *testing.T) {
	t.Parallel()
	var tx failingTx
	r := groups.NewRules(func(context.Context, string, string) (*groups.Group, error) {
		return &groups.Group{Tx: &tx, MaxConsumers: 1, MaxPending: 1}, tx.call()
	})
	ctx, claim := t.Context(), message.PendingClaim{Consumer: "c"}
	for name, call := range map[string]func() error{
		"CreateConsumer": func() error { return errorOf(r.CreateConsumer(ctx, "k", "g", "c")) },
		"DeleteConsumer": func() error { return errorOf(r.DeleteConsumer(ctx, "k", "g", "c")) },
		"Consumers":      func() error { return errorOf(r.Consumers(ctx, "k", "g")) },
		"ReadGroup":      func() error { return errorOf(r.ReadGroup(ctx, message.GroupRead{Consumer: "c"})) },
		"ReadPending":    func() error { return errorOf(r.ReadPending(ctx, "k", "g", "c", 0, 0, 0)) },
		"Ack":            func() error { return errorOf(r.Ack(ctx, "k", "g", 2, 1)) },
		"Pending":        func() error { return errorOf(r.Pending(ctx, "k", "g")) },
		"PendingRange":   func() error { return errorOf(r.PendingRange(ctx, "k", "g", message.PendingFilter{To: 9, Count: 9})) },
		"ClaimPending":   func() error { return errorOf(r.ClaimPending(ctx, claim, []int64{1, 2})) },
		"AutoClaim":      func() error { _, _, _, err := r.AutoClaim(ctx, claim, 0, 9); return err },
	} {
		tx = failingTx{}
		if err := call(); err != nil {
			t.Fatalf("%s without a failure = %v", name, err)
		}
		for n := range tx.calls {
			tx = failingTx{failAt: n + 1}
			if err := call(); !errors.Is(err, store.ErrUnavailable) {
				t.Errorf("%s with a failure of call %d = %v, want ErrUnavailable", name, n+1, err)
			}
		}
	}
}

func errorOf[T any](_ T, err error) error { return err }
