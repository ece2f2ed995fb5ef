package main

import (
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"gopush/internal/store/transfer"
)

func TestCopySaysWhenItWaits(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		var out strings.Builder
		progress := &copyProgress{out: &out, status: newStatusLine(&out)}
		stop := progress.watch(t.Context())
		progress.show(transfer.Copying, transfer.Counts{})
		time.Sleep(8 * time.Second)
		progress.show(transfer.Copying, transfer.Counts{transfer.Keys: 1})
		time.Sleep(4 * time.Second)
		stop()
		if want := "copying\nwaiting for the source or the target (5 s)\n"; out.String() != want {
			t.Errorf("the output is %q, want %q", out.String(), want)
		}
	})
}
