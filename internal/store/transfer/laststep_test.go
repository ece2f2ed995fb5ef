package transfer_test

import (
	"context"
	"io"
	"testing"

	"gopush/internal/store"
	"gopush/internal/store/storetest"
	"gopush/internal/store/transfer"
)

// crashingTarget loses its connection, and all data but the mark, at the first call of DeleteMark.
type crashingTarget struct {
	store.Target
	hasCrashed bool
}

func (c *crashingTarget) DeleteMark(ctx context.Context, mark store.Item) error {
	if c.hasCrashed {
		return c.Target.DeleteMark(ctx, mark)
	}
	c.hasCrashed = true
	if err := c.Clear(ctx); err != nil {
		return err
	}
	return io.ErrUnexpectedEOF
}

func TestCopyStaysUnfinishedIfTheTargetLosesDataInTheLastStep(t *testing.T) {
	t.Parallel()
	kind, source := embedded(t), storetest.Config{Dir: t.TempDir()}
	fillWithItems(t, kind, source, 3)
	from, err := kind.OpenSource(source)
	check(t, err)
	defer from.Close()
	to, err := embedded(t).OpenTarget(storetest.Config{Dir: t.TempDir()})
	check(t, err)
	defer to.Close()

	target := &crashingTarget{Target: to}
	_, err = transfer.Copy(t.Context(), from, target, transfer.Config{})
	if !target.hasCrashed {
		t.Fatalf("the copy has not reached its last step: %v", err)
	}
	if err == nil {
		t.Error("the copy has succeeded, although the target has lost its data")
	}
	status, err := to.Status(t.Context())
	check(t, err)
	if status.Mark == nil {
		t.Error("the target has no mark, so a node would start on it")
	}
}
