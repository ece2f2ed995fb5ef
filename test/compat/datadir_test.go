package compat

import (
	"fmt"
	"testing"

	"gopush/internal/testkit"
	"gopush/internal/testkit/server"
)

// Neither version may take the files of the other for damage, however the versions alternate and
// end.
func TestRollbackIsNotTakenForDamage(t *testing.T) {
	t.Parallel()
	older, newer := server.Released(t), thisVersion(t)
	dir := t.TempDir()
	// Each of the four kinds of runs is followed by both versions.
	for i, run := range []struct {
		binary  string
		crashes bool
	}{
		{newer, true},
		{older, false},
		{newer, false},
		{older, true},
		{newer, true},
		{newer, false},
		{newer, true},
		{older, true},
		{older, false},
		{older, false},
		{newer, true},
	} {
		n := testkit.StartNodeWith(t, dir, []string{run.binary})
		n.Push("k", fmt.Sprint(i), "")
		if got := n.StoredMessages("k"); len(got) != i+1 {
			t.Fatalf("run %d has the messages %v, want %d", i, got, i+1)
		}
		if run.crashes {
			n.Kill()
		} else if err := n.Stop(); err != nil {
			t.Fatal(err)
		}
	}
}
