package node

import (
	"testing"

	"gopush/internal/testkit"
)

// gopush push accepts --admin for the admin listener, like the other commands.
func TestPushAcceptsAdminFlag(t *testing.T) {
	t.Parallel()
	n := testkit.StartNode(t, "--store", "memory")
	if _, output, code := testkit.RunCommand(t, "", "push", "--admin", n.Admin[0], "k", "hello"); code != 0 {
		t.Errorf("gopush push --admin ADDR exits with %d: %s", code, output)
	}
}
