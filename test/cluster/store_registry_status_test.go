package cluster

import (
	"strings"
	"testing"
)

// A serving node warns about the nodes that it keeps out, although they never register. The warning
// ends when such a node stops or is corrected.
func TestStatusNamesNodesThatAreKeptOut(t *testing.T) {
	forEachSharedStore(t, 1, func(t *testing.T, c *storeCluster) {
		first, otherSecret, otherAuth := c.Members[0], c.Add("n2", "--cluster.secret", "quite another secret 7f3a"), c.Add("n3", "--auth", "token")
		ready := otherSecret.Launch()
		s := first.ExpectStatus(`working, down of "n2"; n1 serving`)
		if p := s.Problems[0]; p.Level != "warning" || !strings.Contains(p.Text, "cluster secrets differ") {
			t.Errorf("the problem is %+v, want a warning that the secrets differ", p)
		}
		if err := ready(); err != nil {
			t.Fatal(err)
		}
		otherSecret.Kill()

		otherAuth.Start()
		if p := first.ExpectStatus(`working, down of "n3"; n1 serving`).Problems[0]; !strings.Contains(p.Text, "auth differs") {
			t.Errorf("the problem is %+v, want one that says that auth differs", p)
		}
		otherAuth.Kill()
		otherAuth.Flags = nil
		otherAuth.Start()
		expectOnlyServing(first, otherAuth)
	})
}
