package test

import "testing"

// gopush push accepts --admin for the admin listener, like the other commands.
func TestPushAcceptsAdminFlag(t *testing.T) {
	t.Parallel()
	n := StartNode(t, "--store", "memory")
	if _, output, code := RunCommand(t, "", "push", "--admin", n.Admin[0], "k", "hello"); code != 0 {
		t.Errorf("gopush push --admin ADDR exits with %d: %s", code, output)
	}
}
