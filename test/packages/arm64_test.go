package packages

import (
	"fmt"
	"testing"

	"gopush/internal/testkit"
)

// QEMU runs the binary on this machine's kernel, without a guest and without io_uring.
func TestARM64BinaryResumesAfterACrash(t *testing.T) {
	t.Parallel()
	skipWithoutPackages(t)
	program := []string{"qemu-aarch64", "../../dist/container/gopush-arm64"}
	n := testkit.StartNodeWith(t, t.TempDir(), program)
	ids := n.PushNumbered("alice", 3, "")
	n.Kill()

	n = testkit.StartNodeWith(t, n.Dir, program)
	subscriber := n.Subscribe("alice", "", "1", fmt.Sprint(ids[0]))
	for _, want := range ids[1:] {
		if got := subscriber.Next().ID; got != want {
			t.Fatalf("after the restart, the subscriber got the message %d, want %d", got, want)
		}
	}
}
